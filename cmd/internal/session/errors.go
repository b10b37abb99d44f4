package session

import (
	"errors"
	"fmt"
	"strings"

	"kvsh/engine"
	"kvsh/format"

	"github.com/spf13/cobra"
)

// The exit codes, which are part of the contract of kvsh.
const (
	ExitYes         = 0
	ExitNo          = 1   // key not found, condition false, conflict, nothing matched
	ExitUsage       = 2   // bad arguments, script errors
	ExitIO          = 3   // cannot open, no permission, no space, outcome unknown
	ExitDamaged     = 4   // corruption
	ExitBusy        = 5   // timed out waiting for the lock
	ExitRefused     = 6   // read-only, needs -y, target exists
	ExitBadInput    = 7   // bad input data
	ExitTimeout     = 124 // --timeout
	ExitHungUp      = 129 // SIGHUP
	ExitInterrupted = 130 // Ctrl-C
	ExitClosedPipe  = 141 // the reader of the output is gone
	ExitTerminated  = 143 // SIGTERM
)

// An Error says why a command has failed, and what could help.
type Error struct {
	Code int      // the exit code; 0: that of Err
	Msg  string   // empty: the message of Err
	Err  error    // the cause; may be nil
	Hint string   // one line that could help; may be empty
	Next []string // the words of a command that helps; may be nil
	Word string   // the word that is wrong, as it was typed; may be empty
	DB   string   // the database that the hint is about; empty: that of the line

	Fix        *LineFix // the line that was meant; may be nil
	reported   bool     // nothing is left to be printed
	exited     bool     // Code is the exit status of a program
	discardsTx bool     // it discards the transaction of a script and ends the script
}

// A LineFix turns the line that was typed into the one that was probably meant. Only the end of the line differs.
type LineFix struct {
	Cut  int      // how many words at the end of the line go
	Tail []string // the words that replace them
}

func (e *Error) Error() string {
	if e.Msg == "" && e.Err != nil {
		return e.Err.Error()
	}
	return e.Msg
}

func (e *Error) Unwrap() error { return e.Err }

// FindError returns the outermost Error in the chain of err for which is holds, or nil.
func FindError(err error, is func(*Error) bool) *Error {
	for e := (*Error)(nil); errors.As(err, &e); err = e.Err {
		if is(e) {
			return e
		}
	}
	return nil
}

// ErrNo is the answer "no" of a command that prints nothing about it.
var ErrNo = &Error{Code: ExitNo, Msg: "no", reported: true}

// AnswerNo returns the answer "no" as an error: the exit code is 1, and a script goes on.
func AnswerNo(f string, args ...any) error {
	return &Error{Code: ExitNo, Msg: fmt.Sprintf(f, args...)}
}

// Usagef returns the error of a command that cannot be understood.
func Usagef(f string, args ...any) *Error {
	return &Error{Code: ExitUsage, Msg: fmt.Sprintf(f, args...)}
}

// Refusedf returns the error of a command that can be understood, but is not allowed to do what it says.
func Refusedf(f string, args ...any) *Error {
	return &Error{Code: ExitRefused, Msg: fmt.Sprintf(f, args...)}
}

// WithHint adds what could help: a text, and perhaps the words of a command.
func (e *Error) WithHint(text string, next ...string) *Error {
	e.Hint, e.Next = text, next
	return e
}

// Reported returns err marked as printed.
func Reported(err error) error { return &Error{Err: err, reported: true} }

// WithCommand adds the name of the command to an error, unless its message begins with it.
func WithCommand(command string, err error) error {
	if err == nil {
		return nil
	}
	if rest, ok := strings.CutPrefix(err.Error(), command); ok && strings.HasPrefix(rest, " ") || strings.HasPrefix(rest, ": ") {
		return err
	}
	return fmt.Errorf("%s: %w", command, err)
}

// WithCommandAndKey adds the name of the command and the key to an error, unless its message begins with the command.
func WithCommandAndKey(command, key string, err error) error {
	if err == nil {
		return nil
	}
	if !strings.HasPrefix(err.Error(), command+" ") {
		err = fmt.Errorf("%s %s: %w", command, Quoted(key), err)
	}
	if errors.Is(err, engine.ErrNotFound) {
		err = &missingKeyError{err, key}
	}
	if !strings.ContainsAny(key, "*?[") || !errors.Is(err, engine.ErrNotFound) {
		return err
	}
	if command == "get" || command == "del" { // a key is taken as it is, though it looks like a pattern
		return &Error{Err: err, Hint: "show the keys that the pattern selects", Next: []string{"list", "-v", key}}
	}
	return err
}

// Quoted returns a word in quotes, as messages show it. A long word is cut off.
func Quoted(word string) string { return format.QuoteStart([]byte(word)) }

// Shortened is Quoted without the quotes.
func Shortened(word string) string {
	text, _ := format.Brief(format.Column{Kind: format.Text}, []byte(word), 64)
	return text
}

// CommandUsagef returns a usage error of a command. Its hint is the usage.
func CommandUsagef(c *cobra.Command, f string, args ...any) *Error {
	e := &Error{Code: ExitUsage, Msg: fmt.Sprintf(f, args...), Hint: "usage: " + UsageLine(c)}
	if c.HasParent() {
		e.Msg = CommandName(c) + ": " + e.Msg
	}
	return e
}

// CommandName returns the name of a command with those of its parents, but without kvsh.
func CommandName(c *cobra.Command) string {
	_, name, _ := strings.Cut(c.CommandPath(), " ")
	if !c.HasParent() {
		return "kvsh"
	}
	return name
}

// UsageLine returns a command with its operands, as help shows it.
func UsageLine(c *cobra.Command) string {
	if !c.HasParent() {
		return c.Use
	}
	_, operands, _ := strings.Cut(c.Use, " ")
	line := CommandName(c)
	if c.HasAvailableLocalFlags() {
		line += " [flags]"
	}
	switch {
	case operands != "":
		line += " " + operands
	case c.HasAvailableSubCommands():
		line += " COMMAND …"
	}
	return line
}
