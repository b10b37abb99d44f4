package words

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// A Position is a place in a script.
type Position struct {
	Name   string // the script's name, as messages show it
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

// End is the place just after the last word of the command.
func (c ScriptCommand) End() Position { return c.source.position(c.Words[len(c.Words)-1].End) }

// Source returns the text that the offsets of the command's words refer to.
func (c ScriptCommand) Source() string { return c.source.text }

// A source is the text that is split in one go: one line of a script, and the following lines if a
// quote or a JSON value continues in them.
type source struct {
	name string
	line int // number of the first line, from 1
	text string

	// lineStarts has the offset of each line after the first. With it, position does not search
	// text, which would take quadratic time for a line with many commands.
	lineStarts []int
}

func (s *source) setText(text string) {
	s.text, s.lineStarts = text, nil
	offset := 0
	for line := range strings.Lines(text) {
		if offset > 0 {
			s.lineStarts = append(s.lineStarts, offset)
		}
		offset += len(line)
	}
}

func (s source) position(offset int) Position {
	earlierLines, _ := slices.BinarySearch(s.lineStarts, offset+1)
	if earlierLines > 0 {
		offset -= s.lineStarts[earlierLines-1]
	}
	return Position{Name: s.name, Line: s.line + earlierLines, Column: offset + 1}
}

// maxLineBytes limits the size of a source. It allows for the largest value (32 MiB) with each byte
// written as \xHH, and 1 MiB for the rest of the command. Without a limit, input that has no
// newline could take all memory.
const maxLineBytes = 128<<20 + 1<<20

var errLineTooLong = &SyntaxError{Reason: "a line of more than 128 MiB"}

// scriptBufferSize is how much of a script is read at once, in bytes.
const scriptBufferSize = 64 << 10

// A Script reads the commands of a script one at a time. It takes the next line only when all
// commands of the previous line have been returned, so it can serve input that is still being
// written. If a line has an error, none of its commands is returned.
type Script struct {
	in         *bufio.Reader
	current    source
	text       strings.Builder // the lines of the current source that have been read so far
	lines      int             // the number of line ends in text
	hasLF      bool            // a line has ended in LF; see lineLength
	commands   []Command       // the commands of the current source
	words      [8]Word         // backing array for the words of commands
	next       int             // the index in commands of the command that Next returns next
	pendingErr error           // the error in the current source, which Next returns once
	readErr    error           // set once the input has ended (io.EOF) or cannot be read further
	notUTF8    error           // see RequireUTF8
}

// NewScript returns the script that r holds. Messages refer to it by name.
func NewScript(name string, r io.Reader) *Script {
	return &Script{in: bufio.NewReaderSize(r, scriptBufferSize), current: source{name: name, line: 1}}
}

// RequireUTF8 makes Next refuse a line that is in another encoding, with a *PositionError that
// wraps err. Comments and escapes may stand for any bytes.
func (s *Script) RequireUTF8(err error) { s.notUTF8 = err }

// Next returns the next command, whose Words are valid until the following call. The error is:
//
//   - io.EOF at the end of the script.
//   - A *PositionError if a line has a syntax error. The command then has a Source but no words,
//     and the following call continues after that source. A line that is too long ends the script.
//   - Otherwise an error of the reader, which ends the script.
func (s *Script) Next() (ScriptCommand, error) {
	for {
		if s.next < len(s.commands) {
			s.next++
			return s.CommandOfLine(s.next - 1), nil
		}
		if err := s.pendingErr; err != nil {
			s.pendingErr = nil
			return ScriptCommand{source: s.current}, err
		}
		if s.readErr != nil {
			s.commands = nil
			return ScriptCommand{}, io.EOF
		}
		s.loadCommands()
	}
}

// NewLine returns all commands of a line if Next has just returned the first of them, and otherwise
// nil. They are valid until the next call of Next.
func (s *Script) NewLine() []Command {
	if s.next != 1 {
		return nil
	}
	return s.commands
}

// CommandOfLine returns the command with index i in the result of NewLine.
func (s *Script) CommandOfLine(i int) ScriptCommand {
	return ScriptCommand{Command: s.commands[i], source: s.current}
}

// SkipLine drops the commands of the current line that Next has not returned yet.
func (s *Script) SkipLine() { s.next = len(s.commands) }

// loadCommands reads a line, and further ones while a quote or JSON is open, and splits it into commands.
func (s *Script) loadCommands() {
	s.current.line += s.lines
	s.lines, s.next = 0, 0
	// Reset does not reuse the memory, so the texts of earlier words stay valid.
	s.text.Reset()
	s.readLine()

	split := splitter{src: s.text.String(), grammar: ScriptGrammar, commands: s.commands[:0], words: s.words[:0], script: s}
	err := split.runScript()
	s.commands = split.commands
	s.current.setText(split.src)

	// A failure to read takes precedence over a syntax error, which the missing text may have
	// caused.
	switch {
	case s.readErr == errLineTooLong:
		s.current.text, err = "", errLineTooLong // the line is too long to show
	case s.readErr != nil && s.readErr != io.EOF:
		s.commands, s.pendingErr = s.commands[:0], fmt.Errorf("%s: %w", s.current.name, s.readErr)
		return
	}
	var syntax *SyntaxError
	hasSyntaxError := errors.As(err, &syntax)
	if s.notUTF8 != nil && s.isInOtherEncoding(hasSyntaxError) {
		s.commands = s.commands[:0]
		s.pendingErr = &PositionError{Position: s.current.position(0), Err: s.notUTF8}
	} else if hasSyntaxError {
		s.commands = s.commands[:0]
		s.pendingErr = &PositionError{Position: s.current.position(syntax.Offset), Err: syntax}
	}
}

// isInOtherEncoding reports whether the words of the current source are not UTF-8, or its first
// word has the NUL bytes of UTF-16. Another encoding may also be the cause of a syntax error.
func (s *Script) isInOtherEncoding(hasSyntaxError bool) bool {
	text := s.current.text
	if i := strings.IndexByte(text, 0); i == 0 || i == 1 {
		return true
	}
	if utf8.ValidString(text) {
		return false
	}
	for _, c := range s.commands {
		if slices.ContainsFunc(c.Words, func(w Word) bool { return !utf8.ValidString(text[w.Start:w.End]) }) {
			return true
		}
	}
	return hasSyntaxError
}

// readLine appends the next line, with its line end, to s.text. It reports whether it has read
// anything, and leaves an error in s.readErr.
func (s *Script) readLine() bool {
	before := s.text.Len()
	for s.readErr == nil {
		if _, s.readErr = s.in.Peek(1); s.readErr != nil {
			break
		}

		buffered, _ := s.in.Peek(s.in.Buffered())
		length, isComplete := s.lineLength(buffered)
		s.text.Write(buffered[:length])
		_, _ = s.in.Discard(length) // These bytes are buffered, so it cannot fail.
		switch {
		case s.text.Len() > maxLineBytes:
			s.readErr = errLineTooLong
		case isComplete:
			s.lines++
			return true
		}
	}
	return s.text.Len() > before
}

// lineLength returns the length of the first line of text, with its line end. If the line is not
// complete, that is all of text.
//
// A line ends in LF, CRLF or CR alone. Once a line has ended in LF, a CR alone is more likely to be
// part of a value that lacks quotes. It then stays within its line, where it separates commands as
// a semicolon does, so that the caller can reject the whole line.
func (s *Script) lineLength(text []byte) (length int, isComplete bool) {
	var end int
	if s.hasLF {
		end = bytes.IndexByte(text, '\n')
	} else {
		end = bytes.IndexAny(text, "\r\n")
	}
	if end < 0 {
		return len(text), false
	}

	if bytes.HasPrefix(text[end:], []byte("\r\n")) {
		end++
	}
	s.hasLF = text[end] == '\n'
	return end + 1, true
}

// A restReader reads the source of a splitter from an offset on, for the JSON decoder. At the end
// of the source, it adds the next line of the script, if there is one.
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
