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

// DiscardsTx reports whether err discards a script's transaction, even though it is only a negative answer.
func DiscardsTx(err error) bool {
	return FindError(err, func(e *Error) bool { return e.discardsTx }) != nil
}

// engineCodes maps engine errors to exit statuses. If an error matches several entries, the first one wins. Any other
// error is ExitIO.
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

// ExitCode returns the exit status for err.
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
		return ExitIO // the caller must learn this, whatever the cause
	case errors.As(err, &signal):
		return 128 + int(signal)
	case errors.Is(err, context.DeadlineExceeded):
		return ExitTimeout
	}
	e := FindError(err, func(e *Error) bool { return e.Code != 0 })
	if e != nil {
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

// EndingSignal returns the signal that the process should terminate itself with after err, or 0. It returns 0 for a
// child process that exited normally, whatever its status.
func EndingSignal(err error) syscall.Signal {
	switch code := ExitCode(err); code {
	case ExitHungUp, ExitInterrupted, ExitClosedPipe, ExitTerminated:
		if FindError(err, func(e *Error) bool { return e.exited }) == nil {
			return syscall.Signal(code - 128)
		}
	}
	return 0
}

// IsAnswer reports whether err is a negative answer, such as a missing key, rather than a failure. A script continues
// after a negative answer.
func IsAnswer(err error) bool { return ExitCode(err) == ExitNo }

// IsReported reports whether err has already been printed or needs no message.
func IsReported(err error) bool {
	return errors.Is(err, syscall.EPIPE) || FindError(err, func(e *Error) bool { return e.reported }) != nil
}

// Message returns the text to print for err, without the "kvsh: " prefix.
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

// The exit statuses that sh uses for a program that cannot be run.
const (
	exitCannotRun = 126 // found, but not executable
	exitNoProgram = 127 // not found
)

// childResult converts the outcome of a child process to an error.
func childResult(ctx context.Context, state *os.ProcessState, err error) error {
	switch {
	case !state.Success() && errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		return context.DeadlineExceeded
	case state.Success() && (errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)):
		return nil // it was asked to stop and exited cleanly
	case !state.Success():
		code := state.ExitCode()
		if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
			code = 128 + int(status.Signal())
		}
		return &Error{Code: code, Msg: fmt.Sprintf("exit status %d", code), reported: true, exited: state.Exited()}
	}
	return err // an error copying its input or output
}

// cannotRun returns the error for a program that could not be started.
func cannotRun(name string, err error) error {
	// Unwrap errors that would repeat the program's name.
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
