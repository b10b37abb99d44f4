package session

import (
	"errors"
	"fmt"
	"strings"

	"kvsh/engine"
	"kvsh/format"

	"github.com/spf13/cobra"
)

// The exit statuses. Scripts depend on them, so they must not change.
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
	ExitClosedPipe  = 141 // SIGPIPE: the output was closed by its reader
	ExitTerminated  = 143 // SIGTERM
)

// An Error is a command failure, with its exit status and a hint for the user.
type Error struct {
	Code int      // the exit status; if 0, it is derived from Err
	Msg  string   // if empty, Err's message is used
	Err  error    // the cause; may be nil
	Hint string   // one line of advice; may be empty
	Next []string // a command to suggest, as words; may be nil
	Word string   // the offending word, as typed; may be empty
	DB   string   // the database that the hint refers to, if not the current one

	Fix        *LineFix // a correction of the command line; may be nil
	reported   bool     // the error has been printed, or needs no message
	exited     bool     // Code is the exit status of a child process
	discardsTx bool     // the error discards a script's transaction and ends the script
}

// A LineFix corrects a command line by replacing its last words.
type LineFix struct {
	Cut  int      // the number of trailing words to remove
	Tail []string // the words that replace them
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
var ErrNo = &Error{Code: ExitNo, Msg: "no", reported: true}

// AnswerNo returns a negative answer with a message. The exit status is 1, and a script continues after it.
func AnswerNo(f string, args ...any) error {
	return &Error{Code: ExitNo, Msg: fmt.Sprintf(f, args...)}
}

// Usagef returns a usage error, with exit status 2.
func Usagef(f string, args ...any) *Error {
	return &Error{Code: ExitUsage, Msg: fmt.Sprintf(f, args...)}
}

// Refusedf returns the error for a valid command that is not allowed to proceed, with exit status 6.
func Refusedf(f string, args ...any) *Error {
	return &Error{Code: ExitRefused, Msg: fmt.Sprintf(f, args...)}
}

// WithHint sets the hint and, optionally, a command to suggest. It returns e.
func (e *Error) WithHint(text string, next ...string) *Error {
	e.Hint, e.Next = text, next
	return e
}

// Reported wraps err so that it is not printed again.
func Reported(err error) error { return &Error{Err: err, reported: true} }

// WithCommand prefixes err with the command's name, unless the message already starts with it.
func WithCommand(command string, err error) error {
	if err == nil {
		return nil
	}
	if rest, ok := strings.CutPrefix(err.Error(), command); ok && strings.HasPrefix(rest, " ") || strings.HasPrefix(rest, ": ") {
		return err
	}
	return fmt.Errorf("%s: %w", command, err)
}

// WithCommandAndKey prefixes err with the command's name and the key, unless the message already starts with the
// command. If a missing key looks like a glob pattern, it adds a hint.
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
	if command == "get" || command == "del" { // these commands take the key literally
		return &Error{Err: err, Hint: "show the keys that the pattern selects", Next: []string{"list", "-v", key}}
	}
	return err
}

// Quoted quotes a word for a message, truncating it if it is long.
func Quoted(word string) string { return format.QuoteStart([]byte(word)) }

// Shortened is like Quoted, but omits the quotes.
func Shortened(word string) string {
	text, _ := format.Brief(format.Column{Kind: format.Text}, []byte(word), 64)
	return text
}

// CommandUsagef returns a usage error for command c, with the command's usage line as the hint.
func CommandUsagef(c *cobra.Command, f string, args ...any) *Error {
	e := &Error{Code: ExitUsage, Msg: fmt.Sprintf(f, args...), Hint: "usage: " + UsageLine(c)}
	if c.HasParent() {
		e.Msg = CommandName(c) + ": " + e.Msg
	}
	return e
}

// CommandName returns a command's full name without the leading "kvsh", as in "snapshot save".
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
