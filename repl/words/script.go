package words

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
)

// A Position is a place in a script.
type Position struct {
	Name   string // of the script, as messages show it
	Line   int    // from 1
	Column int    // in bytes, from 1
}

func (p Position) String() string { return fmt.Sprintf("%s:%d:%d", p.Name, p.Line, p.Column) }

// A PositionError is an error with the place in the script that it concerns.
type PositionError struct {
	Position Position
	Err      error
}

func (e *PositionError) Error() string { return e.Position.String() + ": " + e.Err.Error() }

func (e *PositionError) Unwrap() error { return e.Err }

// A ScriptCommand is a command with its place in the script.
type ScriptCommand struct {
	Command
	source source
}

// Position is the place where the command begins.
func (c ScriptCommand) Position() Position { return c.source.position(c.Words[0].Start) }

// Source returns the text that the offsets of the command's words refer to.
func (c ScriptCommand) Source() string { return c.source.text }

// source is the lines that one or more commands were split from.
type source struct {
	name string
	line int // number of the first line, from 1
	text string
}

func (s source) position(offset int) Position {
	before := s.text[:offset]
	return Position{
		Name:   s.name,
		Line:   s.line + strings.Count(before, "\n"),
		Column: offset - strings.LastIndexByte(before, '\n'),
	}
}

// maxLineBytes is the limit for a line and those that an open quote joins to it, in bytes. It is enough for the longest
// value with every byte escaped. Without a limit, input without a newline could take all memory.
const maxLineBytes = 128<<20 + 1<<20

var errLineTooLong = &SyntaxError{Reason: "a line of more than 128 MiB"}

// scriptBufferSize is how much of a script is read at once, in bytes.
const scriptBufferSize = 64 << 10

// A Script reads the commands of a script one after the other. It reads a line when all commands of the line before
// were returned. A line may have maxLines bytes of any kind. If there is an error in a line, none of its commands is
// returned.
type Script struct {
	in         *bufio.Reader
	current    source
	text       strings.Builder // of the source, so far
	lines      int             // the number of newlines in text
	commands   []Command       // of the source; those before next were returned
	words      [8]Word         // backing array for the words of commands
	next       int
	pendingErr error // the error in the current source, which Next returns once
	readErr    error // why no more can be read
}

// NewScript returns the script that r holds. Messages refer to it by name.
func NewScript(name string, r io.Reader) *Script {
	return &Script{in: bufio.NewReaderSize(r, scriptBufferSize), current: source{name: name, line: 1}}
}

// Next returns the next command. Its words are valid until Next is called again. At the end, the error is io.EOF. If the
// syntax is wrong, it is a *PositionError, and Next can be called again for the next line. Any other error is that of the
// reader, and ends the script. After a syntax error, the command has a Source but no words.
func (s *Script) Next() (ScriptCommand, error) {
	for {
		if s.next < len(s.commands) {
			s.next++
			return ScriptCommand{Command: s.commands[s.next-1], source: s.current}, nil
		}
		if err := s.pendingErr; err != nil {
			s.pendingErr = nil
			return ScriptCommand{source: s.current}, err
		}
		if s.readErr != nil {
			return ScriptCommand{}, io.EOF
		}
		s.loadCommands()
	}
}

// loadCommands reads a line, and further ones while a quote or JSON is open, and splits it into commands.
func (s *Script) loadCommands() {
	s.current.line += s.lines
	s.lines, s.next = 0, 0
	s.text.Reset() // words share the memory of the last one
	s.readLine()
	split := splitter{src: s.text.String(), grammar: ScriptGrammar, commands: s.commands[:0], words: s.words[:0], script: s}
	err := split.runScript()
	s.commands, s.current.text = split.commands, split.src
	switch {
	case s.readErr == errLineTooLong:
		s.current.text, err = "", errLineTooLong // the line is too long to show
	case s.readErr != nil && s.readErr != io.EOF:
		s.commands, s.pendingErr = s.commands[:0], fmt.Errorf("%s: %w", s.current.name, s.readErr)
		return
	}
	var syntax *SyntaxError
	if errors.As(err, &syntax) {
		s.commands = s.commands[:0]
		s.pendingErr = &PositionError{Position: s.current.position(syntax.Offset), Err: syntax}
	}
}

// readLine adds the next line to the text. It reports whether there was any.
func (s *Script) readLine() bool {
	before := s.text.Len()
	for s.readErr == nil {
		part, err := s.in.ReadSlice('\n')
		isStartOfScript := s.current.line == 1 && s.lines == 0 && s.text.Len() == 0
		if isStartOfScript { // editors on Windows begin a file with a byte order mark
			part = bytes.TrimPrefix(part, []byte("\ufeff"))
		}
		s.text.Write(part)
		switch {
		case s.text.Len() > maxLineBytes:
			s.readErr = errLineTooLong
		case err == nil:
			s.lines++
			return true
		case err != bufio.ErrBufferFull:
			s.readErr = err
		}
	}
	return s.text.Len() > before
}

// A restReader reads the source of a splitter from a place on, and further lines after it.
type restReader struct {
	*splitter
	offset int
}

func (r *restReader) Read(p []byte) (int, error) {
	if r.offset == len(r.src) && !r.readNextLine() {
		return 0, io.EOF
	}
	n := copy(p, r.src[r.offset:])
	r.offset += n
	return n, nil
}
