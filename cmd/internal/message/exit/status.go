package exit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"syscall"

	"kvsh/cmd/internal/message/quote"
	"kvsh/engine"
	"kvsh/engine/remote"
	"kvsh/format"
	"kvsh/format/charset"
	"kvsh/format/files"
	"kvsh/format/secret"
	"kvsh/format/words"
)

// The exit statuses. Scripts depend on them, so they must not change.
const (
	Yes         = 0
	No          = 1   // key not found, condition false, conflict, nothing matched
	Usage       = 2   // bad arguments, script errors
	IO          = 3   // cannot open, no permission, no space, outcome unknown
	Damaged     = 4   // corruption
	Busy        = 5   // timed out waiting for the lock
	Refused     = 6   // read-only, needs -y, target exists
	BadInput    = 7   // bad input data
	Timeout     = 124 // --timeout
	HungUp      = 129 // SIGHUP
	Interrupted = 130 // Ctrl-C
	ClosedPipe  = 141 // SIGPIPE: the output was closed by its reader
	Terminated  = 143 // SIGTERM
)

// The exit statuses that sh uses for a program that cannot be run.
const (
	NotExecutable = 126 // found, but not executable
	NoProgram     = 127 // not found
)

// engineCodes maps engine errors to exit statuses. If an error matches several entries, the first one wins. Any other
// error is IO.
var engineCodes = []struct {
	err  error
	code int
}{
	{engine.ErrDamaged, Damaged},
	{engine.ErrBusy, Busy},
	{engine.ErrConflict, No},
	{engine.ErrNotFound, No},
	{engine.ErrUnsupported, Refused},
	{engine.ErrReadOnly, Refused},
	{engine.ErrExists, Refused},
	{engine.ErrShared, Refused},
	{engine.ErrChanged, Refused},
	{engine.ErrTooLarge, Usage},
	{engine.ErrInvalid, Usage},
	{engine.ErrNotYet, No},
	{engine.ErrHistoryGone, No},
	{engine.ErrUnavailable, IO},
	{remote.ErrUnsafe, Refused},
	{secret.ErrSecret, Refused},
	{secret.ErrPlainOverSecret, Refused},
	{secret.ErrWrongIdentity, Refused},
	{secret.ErrDamaged, Damaged},
	{context.Canceled, Interrupted},
}

// Status returns the exit status for err.
func Status(err error) int {
	var (
		syntax *words.SyntaxError
		input  *files.InputError
		signal SignalError
	)
	switch {
	case err == nil:
		return Yes
	case errors.Is(err, syscall.EPIPE):
		return ClosedPipe
	case errors.Is(err, engine.ErrUnknownOutcome):
		return IO // the caller must learn this, whatever the cause
	case errors.As(err, &signal):
		return 128 + int(signal)
	case errors.Is(err, context.DeadlineExceeded):
		return Timeout
	}

	e := FindError(err, func(e *Error) bool { return e.Code != 0 })
	if e != nil {
		return e.Code
	}

	switch {
	case errors.As(err, &syntax), errors.Is(err, files.ErrFormat):
		return Usage
	case errors.As(err, &input) && input.Err == nil, errors.Is(err, format.ErrNUL), errors.Is(err, format.ErrEnvName),
		errors.Is(err, format.ErrEnvProgram), errors.Is(err, format.ErrLongCell):
		return BadInput
	case errors.Is(err, charset.ErrWrongName): // in a script
		return Usage
	case errors.Is(err, engine.ErrNoDatabase):
		return IO
	}
	for _, e := range engineCodes {
		if errors.Is(err, e.err) {
			return e.code
		}
	}
	return IO
}

// EndingSignal returns the signal with which the process should kill itself after err, or 0. A
// calling shell can tell death by a signal from an exit status such as 130, and may stop its script
// for the former. The result is 0 if err comes from a child process that exited normally, whatever
// its status.
func EndingSignal(err error) syscall.Signal {
	switch code := Status(err); code {
	case HungUp, Interrupted, ClosedPipe, Terminated:
		if FindError(err, func(e *Error) bool { return e.exited }) == nil {
			return syscall.Signal(code - 128)
		}
	}
	return 0
}

// IsAnswer reports whether err is a negative answer, such as a missing key, rather than a failure.
// A script normally continues after a negative answer; see IsPlainAnswer.
//
// An error with status 1 is an answer, unless it comes from Failure or from a program, or says that
// a revision is unavailable.
func IsAnswer(err error) bool {
	if Status(err) != No {
		return false
	}
	lacksRevision := errors.Is(err, engine.ErrNotYet) || errors.Is(err, engine.ErrHistoryGone)
	return !lacksRevision && FindError(err, func(e *Error) bool { return e.isFailure }) == nil
}

// Outranks reports whether the error of a later step, such as flushing the output, replaces the
// result of a command. It replaces a success. A caller may accept status 1, so any other status
// replaces that too, except for a closed pipe, whose reader has seen enough: diff | head exits
// with 1.
func Outranks(later, result error) bool {
	if later == nil {
		return false
	}
	isSerious := Status(later) != No && Status(later) != ClosedPipe
	return result == nil || (Status(result) == No && isSerious)
}

// Outcome returns the result of a command, or the error of a later step if that outranks it.
func Outcome(result, later error) error {
	if Outranks(later, result) {
		return later
	}
	return result
}

// OfProgram returns the error for the wait status of a child process, or nil if it has succeeded.
func OfProgram(status syscall.WaitStatus) error {
	code := status.ExitStatus()
	if status.Signaled() {
		code = 128 + int(status.Signal())
	}
	if code == 0 {
		return nil
	}
	text := fmt.Sprintf("exit status %d", code)
	return &Error{Code: code, Msg: text, isFailure: true, reported: true, exited: status.Exited()}
}

// CannotRun returns the error for a program that could not be started.
func CannotRun(name string, err error) error {
	// Unwrap errors that would repeat the program's name.
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		err = path.Err
	}
	if find, ok := errors.AsType[*exec.Error](err); ok {
		err = find.Err
	}
	code := NotExecutable
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		code = NoProgram
	}
	text := fmt.Sprintf("run %s: %v", quote.Word(name), err)
	return &Error{Code: code, Msg: text, Err: &fs.PathError{Op: "run", Path: name, Err: err}}
}
