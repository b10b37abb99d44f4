package exit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/files"
	"kvsh/format/words"
)

// The status of an error does not depend on how it is wrapped, and an unknown outcome outranks its cause.
func TestStatus(t *testing.T) {
	for _, c := range []struct {
		err  error
		want int
	}{
		{engine.ErrNotFound, No},
		{Usagef("bad"), Usage},
		{errors.New("anything else"), IO},
		{engine.ErrDamaged, Damaged},
		{engine.ErrBusy, Busy},
		{engine.ErrReadOnly, Refused},
		{&files.InputError{Reason: "bad row"}, BadInput},
		{context.DeadlineExceeded, Timeout},
		{context.Canceled, Interrupted},
		{syscall.EPIPE, ClosedPipe},
		{SignalError(syscall.SIGTERM), Terminated},
		{CannotRun("x", exec.ErrNotFound), NoProgram},
		{CannotRun("x", fs.ErrPermission), NotExecutable},
		{&Error{Code: Refused, Err: engine.ErrNotFound}, Refused},
		{errors.Join(engine.ErrUnknownOutcome, context.Canceled), IO},
	} {
		for _, err := range []error{c.err, Reported(c.err), WithCommandAndKey("get", "k", c.err)} {
			if got := Status(err); got != c.want {
				t.Errorf("Status(%v) = %d, want %d", err, got, c.want)
			}
		}
	}
}

func TestExitCodes(t *testing.T) {
	for _, c := range []struct {
		err  error
		want int
	}{
		{nil, 0},
		{ErrNo, 1},
		{engine.ErrNotFound, 1},
		{engine.ErrConflict, 1},
		{AnswerNo("differs"), 1},
		{Usagef("what"), 2},
		{&words.SyntaxError{}, 2},
		{engine.ErrInvalid, 2},
		{engine.ErrTooLarge, 2},
		{os.ErrPermission, 3},
		{syscall.ENOSPC, 3},
		{engine.ErrUnavailable, 3},
		{engine.ErrUnknownOutcome, 3},
		{fmt.Errorf("%w: %w", engine.ErrUnknownOutcome, context.Canceled), 3},
		{&engine.CorruptError{}, 4},
		{&engine.BusyError{}, 5},
		{engine.ErrReadOnly, 6},
		{engine.ErrExists, 6},
		{engine.ErrUnsupported, 6},
		{&Error{Code: Refused}, 6},
		{&files.InputError{}, 7},
		{&files.InputError{Err: syscall.EIO}, 3},
		{&files.InputError{Err: context.Canceled}, 130},
		{format.ErrNUL, 7},
		{format.ErrLongCell, 7},
		{format.ErrEnvName, 7},
		{context.DeadlineExceeded, 124},
		{context.Canceled, 130},
		{syscall.EPIPE, 141},
		{SignalError(syscall.SIGTERM), 143},
	} {
		err := c.err
		if err != nil {
			err = fmt.Errorf("get: %w", err)
		}
		if got := Status(err); got != c.want {
			t.Errorf("Status(%v) = %d, want %d", c.err, got, c.want)
		}
	}
}

// Joined errors are printed on one line, while a newline within one of them stays visible.
func TestMessageOfJoinedErrors(t *testing.T) {
	inner := errors.Join(errors.New("open a\nb"), errors.New("second"))
	err := fmt.Errorf("restore: %w", errors.Join(inner, errors.New("third")))
	if got, want := Message(err), `restore: open a\nb; second; third`; got != want {
		t.Errorf("Message(%q) = %q, want %q", err, got, want)
	}
}
