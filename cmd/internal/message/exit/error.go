// Package exit defines how a command fails: the message, the hint and the exit status of every error.
package exit

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"

	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/engine"
	"kvsh/format"
)

// A command ends in one of three ways. It succeeds, and returns nil. It gives a negative answer,
// such as "no such key", which is an error with exit status 1 that a script normally continues
// after (see IsAnswer). Or it fails, because it could not do its work. A failure can have any
// status, including 1, so the status alone does not tell it from an answer:
//
//	command                      status  outcome  a script
//	get or del of a missing key  1       answer   goes on
//	cp of a missing key          1       failure  ends
//	edit k -- false              1       failure  ends
//	set without a value          2       failure  ends
//
// Code on the way up adds to an error by wrapping it in another Error, which often sets just one
// field. So functions such as DiscardsTx and IsReported search the whole chain, with FindError.
// Status, Message and HintOf derive what the user sees from any error, not only from an Error.

// An Error is a command failure, with its exit status and a hint for the user.
type Error struct {
	Code int           // the exit status; if 0, it is derived from Err
	Msg  string        // if empty, Err's message is used
	Err  error         // the cause; may be nil
	Hint notice.Notice // advice, or zero; a command without a text is what the user probably meant
	Word string        // the offending word, as typed; may be empty
	DB   string        // the database that the hint refers to, if not the current one

	DiscardsTx  bool // the error discards a script's transaction and ends the script
	EndsInput   bool // at the prompt, the commands that were entered with this one must not run
	EndsScript  bool // the failure ends a script even with --keep-going
	IsResumable bool // running the command again continues where it has stopped

	IsEmptySelection bool // the answer is "no" only because a pattern or a condition selects nothing
	isFailure        bool // the error is no answer, even if its status is 1; see Failure

	reported bool // the error has been printed, or needs no message
	exited   bool // Code is the exit status of a child process
}

func (e *Error) Error() string {
	if e.Msg == "" && e.Err != nil {
		return e.Err.Error()
	}
	return e.Msg
}

func (e *Error) Unwrap() error { return e.Err }

// FindError returns the outermost *Error in err's chain that satisfies is, or nil.
func FindError(err error, is func(*Error) bool) *Error {
	for e := (*Error)(nil); errors.As(err, &e); err = e.Err {
		if is(e) {
			return e
		}
	}
	return nil
}

// ErrNo is a negative answer that is reported only through exit status 1.
var ErrNo = &Error{Code: No, Msg: "no", reported: true}

// AnswerNo returns a negative answer with a message. The exit status is 1, and a script normally
// continues after it.
func AnswerNo(f string, args ...any) error {
	return &Error{Code: No, Msg: fmt.Sprintf(f, args...)}
}

// ErrNothingSelected is like ErrNo, for a pattern or a condition that selects nothing.
var ErrNothingSelected = &Error{Err: ErrNo, IsEmptySelection: true}

// NothingSelected is like AnswerNo, for a pattern or a condition that selects nothing.
func NothingSelected(f string, args ...any) error {
	return &Error{Code: No, Msg: fmt.Sprintf(f, args...), IsEmptySelection: true}
}

// IsEmptySelection reports whether err only says that a pattern or a condition selects nothing.
func IsEmptySelection(err error) bool {
	return FindError(err, func(e *Error) bool { return e.IsEmptySelection }) != nil
}

// Failure turns a negative answer into a failure with the same message and status. A command calls
// it if the answer means that its work was not done, so that the commands after it must not run.
// Failure returns any other error, and nil, as it is.
func Failure(err error) error {
	if !IsAnswer(err) {
		return err
	}
	return &Error{Err: err, isFailure: true}
}

// StrictNo returns the result of a line in strict mode, given the result of its command. A negative
// answer becomes a Failure, except for an empty selection, which is normal for a job with nothing
// to do. At the prompt, the failure only stops the rest of a line or a paste.
func StrictNo(err error, inScript bool) error {
	wasAnswer := IsAnswer(err)
	if Status(err) != No || (wasAnswer && IsEmptySelection(err)) {
		return err
	}
	e := &Error{Err: err, isFailure: true}
	if !inScript {
		return e
	}

	if IsReported(err) {
		// Even a silent error gets a message, because nothing else shows which line has failed.
		e = &Error{Code: No, Msg: err.Error(), DiscardsTx: DiscardsTx(err), isFailure: true}
	}
	if wasAnswer && HintOf(e).IsZero() {
		e.Hint = notice.Hint(`in strict mode, a "no" is an error; to accept it, put --strict=false before the command`)
	}
	return e
}

// IsPlainAnswer reports whether err is a negative answer after which a script simply goes on,
// because it discards no transaction.
func IsPlainAnswer(err error) bool { return IsAnswer(err) && !DiscardsTx(err) }

// Usagef returns a usage error, with exit status 2.
func Usagef(f string, args ...any) *Error {
	return &Error{Code: Usage, Msg: fmt.Sprintf(f, args...)}
}

// AsUsage returns err with exit status 2.
func AsUsage(err error) *Error { return &Error{Code: Usage, Err: err} }

// Refusedf returns the error for a valid command that is not allowed to proceed, with exit status 6.
func Refusedf(f string, args ...any) *Error {
	return &Error{Code: Refused, Msg: fmt.Sprintf(f, args...)}
}

// WithHint sets the hint and, optionally, a command to suggest. It returns e.
func (e *Error) WithHint(text string, next ...string) *Error {
	e.Hint = notice.Hint(text, next...)
	return e
}

// Reported wraps err so that it is not printed again.
func Reported(err error) error { return &Error{Err: err, reported: true} }

// WithCommand prefixes err with the command's name, unless the message already starts with it.
func WithCommand(command string, err error) error {
	if err == nil {
		return nil
	}
	if rest, ok := strings.CutPrefix(err.Error(), command); (ok && strings.HasPrefix(rest, " ")) || strings.HasPrefix(rest, ": ") {
		return err
	}
	return fmt.Errorf("%s: %w", command, err)
}

// WithCommandAndKey prefixes err with the command's name and the key, unless the message already
// starts with the command. It wraps an engine.ErrNotFound in a MissingKeyError.
func WithCommandAndKey(command, key string, err error) error {
	if err == nil {
		return nil
	}
	if !strings.HasPrefix(err.Error(), command+" ") {
		err = fmt.Errorf("%s %s: %w", command, quote.Word(key), err)
	}
	if errors.Is(err, engine.ErrNotFound) {
		err = &MissingKeyError{err, key}
	}
	return err
}

// DiscardsTx reports whether err discards a script's transaction, even though it is only a negative answer.
func DiscardsTx(err error) bool {
	return FindError(err, func(e *Error) bool { return e.DiscardsTx }) != nil
}

// EndsScript reports whether a failure ends a script even with --keep-going.
func EndsScript(err error) bool {
	return FindError(err, func(e *Error) bool { return e.EndsScript || e.DiscardsTx }) != nil
}

// EndsInput reports whether err stops a line or a paste at the prompt, even if it is only a
// negative answer. The commands that follow rely on a write that did not happen.
func EndsInput(err error) bool {
	isMarked := func(e *Error) bool { return e.EndsInput || e.DiscardsTx }
	return errors.Is(err, engine.ErrConflict) || FindError(err, isMarked) != nil
}

// IsReported reports whether err has already been printed or, like a closed pipe, needs no message.
func IsReported(err error) bool {
	return errors.Is(err, syscall.EPIPE) || FindError(err, func(e *Error) bool { return e.reported }) != nil
}

// Message returns the text to print for err, without the "kvsh: " prefix.
func Message(err error) string {
	text := separateJoined(err.Error(), err)

	var signal SignalError
	switch {
	case errors.As(err, &signal):
		return signal.Error()
	case errors.Is(err, context.Canceled) && !errors.Is(err, engine.ErrUnknownOutcome):
		return "interrupted"
	case errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, engine.ErrUnknownOutcome):
		return format.Safe(strings.Replace(text, context.DeadlineExceeded.Error(), "timed out", 1))
	}
	return format.Safe(text)
}

// separateJoined replaces the newlines that errors.Join has put into text, the message of err, with
// semicolons. Any other newline is data, such as a part of a file name, and stays.
func separateJoined(text string, err error) string {
	switch err := err.(type) {
	case interface{ Unwrap() error }:
		return separateJoined(text, err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, part := range err.Unwrap() {
			text = strings.Replace(text, part.Error()+"\n", part.Error()+"; ", 1)
			text = separateJoined(text, part)
		}
	}
	return text
}

// A MissingKeyError wraps engine.ErrNotFound and records which key was missing.
type MissingKeyError struct {
	error
	Key string
}

func (e *MissingKeyError) Unwrap() error { return e.error }
