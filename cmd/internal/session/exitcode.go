package session

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"kvsh/cmd/internal/proc"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/files"
	"kvsh/format/secret"
	"kvsh/repl/words"
)

// DiscardsTx reports whether an error discards the transaction of a script, although it is only the answer "no".
func DiscardsTx(err error) bool {
	return FindError(err, func(e *Error) bool { return e.discardsTx }) != nil
}

// engineCodes has the exit codes of the errors of the engine. If an error wraps several of them, the first in this
// list counts. Other errors have the code ExitIO.
var engineCodes = []struct {
	err  error
	code int
}{
	{engine.ErrDamaged, ExitDamaged},
	{engine.ErrBusy, ExitBusy},
	{engine.ErrConflict, ExitNo},
	{engine.ErrNotFound, ExitNo},
	{engine.ErrUnsupported, ExitRefused},
	{engine.ErrReadOnly, ExitRefused},
	{engine.ErrExists, ExitRefused},
	{engine.ErrShared, ExitRefused},
	{engine.ErrChanged, ExitRefused},
	{engine.ErrTooLarge, ExitUsage},
	{engine.ErrInvalid, ExitUsage},
	{engine.ErrNotYet, ExitNo},
	{engine.ErrHistoryGone, ExitNo},
	{engine.ErrUnavailable, ExitIO},
	{secret.ErrSecret, ExitRefused},
	{secret.ErrPlainOverSecret, ExitRefused},
	{secret.ErrWrongIdentity, ExitRefused},
	{secret.ErrDamaged, ExitDamaged},
	{context.Canceled, ExitInterrupted},
}

func ExitCode(err error) int {
	var (
		syntax *words.SyntaxError
		input  *files.InputError
		signal proc.SignalError
	)
	switch {
	case err == nil:
		return ExitYes
	case errors.Is(err, syscall.EPIPE):
		return ExitClosedPipe
	case errors.Is(err, engine.ErrUnknownOutcome):
		return ExitIO // whatever else the error says, this is what the caller must know
	case errors.As(err, &signal):
		return 128 + int(signal)
	case errors.Is(err, context.DeadlineExceeded):
		return ExitTimeout
	}
	if e := FindError(err, func(e *Error) bool { return e.Code != 0 }); e != nil {
		return e.Code
	}
	switch {
	case errors.As(err, &syntax), errors.Is(err, files.ErrFormat):
		return ExitUsage
	case errors.As(err, &input) && input.Err == nil, errors.Is(err, format.ErrNUL), errors.Is(err, format.ErrEnvName),
		errors.Is(err, format.ErrEnvProgram):
		return ExitBadInput
	case errors.Is(err, engine.ErrNoDatabase):
		return ExitIO
	}
	for _, e := range engineCodes {
		if errors.Is(err, e.err) {
			return e.code
		}
	}
	return ExitIO
}

// EndingSignal returns the signal by which the process ends after an error, or 0. It is 0 for a program that has
// exited, whatever its status was.
func EndingSignal(err error) syscall.Signal {
	switch code := ExitCode(err); code {
	case ExitHungUp, ExitInterrupted, ExitClosedPipe, ExitTerminated:
		if FindError(err, func(e *Error) bool { return e.exited }) == nil {
			return syscall.Signal(code - 128)
		}
	}
	return 0
}

// IsAnswer reports whether an error is the answer "no". After it, a script goes on.
func IsAnswer(err error) bool { return ExitCode(err) == ExitNo }

// IsReported reports whether nothing is to be printed about an error.
func IsReported(err error) bool {
	return errors.Is(err, syscall.EPIPE) || FindError(err, func(e *Error) bool { return e.reported }) != nil
}

// Message returns the text that is printed about an error, without the name of the program.
func Message(err error) string {
	var signal proc.SignalError
	switch {
	case errors.As(err, &signal):
		return signal.Error()
	case errors.Is(err, context.Canceled) && !errors.Is(err, engine.ErrUnknownOutcome):
		return "interrupted"
	case errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, engine.ErrUnknownOutcome):
		return format.Safe(strings.Replace(err.Error(), context.DeadlineExceeded.Error(), "timed out", 1))
	}
	return format.Safe(err.Error())
}

// The exit codes of sh for a program that cannot be run.
const (
	exitCannotRun = 126 // it is there
	exitNoProgram = 127 // it is not
)

// childResult returns the error of kvsh for a program that has ended.
func childResult(ctx context.Context, state *os.ProcessState, err error) error {
	switch {
	case !state.Success() && errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		return context.DeadlineExceeded
	case state.Success() && (errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)):
		return nil // it was told to end and ended well
	case !state.Success():
		code := state.ExitCode()
		if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
			code = 128 + int(status.Signal())
		}
		return &Error{Code: code, Msg: fmt.Sprintf("exit status %d", code), reported: true, exited: state.Exited()}
	}
	return err // of the streams
}

// cannotRun is the error of a program that did not start.
func cannotRun(name string, err error) error {
	// The path in the error of the system is the name again.
	var path *fs.PathError
	if errors.As(err, &path) {
		err = path.Err
	}
	var find *exec.Error
	if errors.As(err, &find) {
		err = find.Err
	}
	code := exitCannotRun
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		code = exitNoProgram
	}
	return &Error{Code: code, Err: fmt.Errorf("run %s: %w", Quoted(name), err)}
}
