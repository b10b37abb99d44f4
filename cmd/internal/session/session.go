package session

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/repl"
	"kvsh/repl/words"

	"github.com/spf13/cobra"
)

// Session is what the lines of a script or of the shell share. They run one after the other.
type Session struct {
	*output
	input
	call
	connection
	Settings Settings
}

// NewSession returns a session with the default settings.
func NewSession(streams Streams) *Session {
	s := &Session{output: &output{Streams: streams}, Settings: Settings{Wait: defaultWait, Prompt: "%d> "}}
	s.Data, s.Notes = bufio.NewWriterSize(s.dataOut(), 64<<10), notesWriter{s.output}
	s.Running = context.Background()
	s.StdinFile, _ = streams.In.(*os.File)
	s.In = &interruptibleReader{r: streams.In, in: &s.input, data: s.Data}
	if s.InTerminal && s.OutTerminal {
		s.AskUser = s.askOnStderr
	}
	return s
}

// askOnStderr asks a question on stderr and reads a line of stdin. Ctrl-C cancels the command too.
func (s *Session) askOnStderr(question string) (string, error) {
	s.WatchSignals()
	answer, err := repl.NewPlainEditor(s.In, s.Notes).Ask(s.Running, question)
	if err != nil && err != io.EOF {
		fmt.Fprintln(s.Notes) // the cursor is still after the question
	}
	return answer, err
}

func (s *Session) Close() error {
	s.EndTx()
	return errors.Join(s.Data.Flush(), s.CloseStore())
}

// call is the command that runs, and how it was given.
type call struct {
	Args          []string        // of the process, without its name
	Line          []string        // the words of the command
	Origin        Origin          // of the command
	At            *words.Position // of the command in a script, or nil
	FilesRead     int             // files of .read that are being read
	LineDB        string          // the database of the command, if the line names another one than the session
	SignalHandled bool            // a signal has come while a program or server ran, which has ended by itself
}

// Origin says where a command comes from.
type Origin uint8

const (
	FromArgs   Origin = iota // the arguments of the process
	FromScript               // -c, -f, or a pipe
	FromShell                // the interactive shell
)

// InputFile opens the FILE of a command. The name - means stdin, which a command cannot read if stdin is the script or
// the prompt.
func (s *Session) InputFile(c *cobra.Command, name string) (io.ReadCloser, error) {
	switch {
	case name != "-":
		return os.Open(name)
	case s.StdinIsScript:
		return nil, CommandUsagef(c, "stdin is the script")
	case s.Origin == FromShell:
		return nil, CommandUsagef(c, "stdin is the prompt")
	}
	s.WatchSignals() // somebody may be typing
	return io.NopCloser(s.In), nil
}

// ChildStdin returns what a program reads: the stdin of kvsh, or nil if that is the script or no file. Then the
// program reads nothing.
func (s *Session) ChildStdin() io.Reader {
	if s.StdinIsScript || s.StdinFile == nil {
		return nil
	}
	return s.StdinFile
}

// CanReadSecret reports whether a person can type a secret here, which the terminal does not show.
func (s *Session) CanReadSecret() bool {
	return s.InTerminal && s.ErrTerminal && s.StdinFile != nil && !s.StdinIsScript && s.MovesCursor()
}

// connection is the open store and the open transaction.
type connection struct {
	Store     Store              // nil until it is needed
	OpenedAs  OpenKey            // what Store was opened with
	Damaged   bool               // the shell has found the database damaged, and is read-only since then
	Tx        engine.OpenTx      // of begin, or nil
	queued    map[QueuedKey]bool // the keys that commands have written in Tx
	Atomic    bool               // --atomic has begun Tx, so no command may end it
	Committed bool               // a command has committed a transaction
	author    string             // of the commits; empty: not needed yet
}

// CloseStore closes the store, if it is open. The next command that needs it opens it again.
func (c *connection) CloseStore() error {
	if c.Store == nil {
		return nil
	}
	err := c.Store.Close()
	c.Store = nil
	return err
}

// Refresh makes the next command open the database again if another one is at its path now, as after a restore.
func (c *connection) Refresh() {
	if db, ok := c.Store.(*local.DB); ok && db.Replaced() {
		c.OpenedAs = OpenKey{}
	}
}

// EndTx ends the transaction, and discards what was not committed.
func (c *connection) EndTx() {
	if c.Tx != nil {
		c.Tx.Rollback()
	}
	c.Tx, c.queued, c.Atomic = nil, nil, false
}
