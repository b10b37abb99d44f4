package files

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"kvsh/format"
)

const (
	// readSize is the least that is read at a time, in bytes.
	readSize = 256 << 10

	// maxRecordText is the most bytes that the text of one record may have. A value of
	// engine.MaxValueSize takes at most four times as many, as \xHH.
	maxRecordText = 128<<20 + 1<<20

	// largeWindow is the size, in bytes, from which on a window that must grow gets all
	// the room a record may take: memory that is not written to costs nothing, while
	// copying a window to a larger one takes both.
	largeWindow = 16 << 20
)

// An InputError says where the data of an import is not what it must be. Nothing of
// such a file should be applied.
type InputError struct {
	Name   string // of the file; empty: standard input
	Line   int64  // from 1; 0: the format has no lines
	Column int    // byte in the line, from 1; 0: the whole line
	Offset int64  // byte in the (uncompressed) file, from 0
	Reason string // what is wrong there, for example "open quote"
	Err    error  // the error of the reader, if that is what is wrong; else nil

	Suggestions []Suggestion  // in which the file can be imported all the same
	Others      []*InputError // further problems of the file, which the first way solves too, or which stop every way
}

func (e *InputError) Error() string {
	text := e.first()
	for _, other := range e.Others {
		text += "; also "
		if other.Line > 0 && other.Line != e.Line {
			text += fmt.Sprintf("in line %d, ", other.Line)
		}
		text += other.Reason
	}
	return text
}

// first returns the place and the reason of the first problem.
func (e *InputError) first() string {
	name := format.Safe(e.Name)
	if name == "" {
		name = "stdin"
	}
	switch {
	case e.Line == 0 && e.Offset == 0:
		return name + ": " + e.Reason
	case e.Line == 0:
		return fmt.Sprintf("%s: byte %d: %s", name, e.Offset, e.Reason)
	case e.Column == 0:
		return fmt.Sprintf("%s:%d: %s", name, e.Line, e.Reason)
	}
	return fmt.Sprintf("%s:%d: %s (column %d)", name, e.Line, e.Reason, e.Column)
}

// Unwrap returns the error of the reader underneath: a failing disk is not bad data.
func (e *InputError) Unwrap() error { return e.Err }

// A source is a file being read: a window of bytes that grows while a record does not
// fit, and the place of its start in the file. The readers of all formats work on the
// window and say how much of it they used.
type source struct {
	r    io.Reader
	name string

	buf        []byte
	start, end int  // buf[start:end] is the window
	eof        bool // nothing comes after the window

	offset    int64 // of the window in the file
	line      int64 // that the window begins in, from 1; 0: the format has no lines
	lineStart int64 // where that line begins in the file
	counted   int   // lines are counted up to here in buf; see lineNumber
}

// window returns what has been read and not used. It is valid until more.
func (s *source) window() []byte { return s.buf[s.start:s.end] }

// use takes the first n bytes from the window.
func (s *source) use(n int) {
	s.start += n
	s.offset += int64(n)
}

// lineNumber returns the line that the window begins in. Only now are lines counted: few files have an error.
func (s *source) lineNumber() int64 {
	used := s.buf[s.counted:s.start]
	if last := bytes.LastIndexByte(used, '\n') + 1; last > 0 && s.line > 0 {
		s.line += int64(bytes.Count(used, lineFeed))
		s.lineStart = s.offset - int64(len(used)-last)
	}
	s.counted = s.start
	return s.line
}

var lineFeed = []byte{'\n'}

// more makes the window larger: twice as long, so that a parser that starts over on it
// stays linear. At the end of the file it sets eof and leaves the window as it is.
func (s *source) more() error {
	have := s.end - s.start
	if have >= maxRecordText {
		return s.fail(0, "a record of more than 128 MiB")
	}
	want := min(max(readSize, 2*have), maxRecordText)
	isTooLarge := len(s.buf) > largeWindow && want <= largeWindow/8 // that record is over
	if len(s.buf)-s.start < want || isTooLarge {
		s.lineNumber()
		buf := s.buf
		switch {
		case len(buf) < want && want > largeWindow:
			buf = make([]byte, maxRecordText)
		case len(buf) < want || isTooLarge:
			buf = make([]byte, want)
		}
		copy(buf, s.window())
		s.buf, s.start, s.end, s.counted = buf, 0, have, 0
	}
	for s.end-s.start < want && !s.eof {
		n, err := s.r.Read(s.buf[s.end : s.start+want])
		s.end += n
		if err == io.EOF {
			s.eof = true
		} else if err != nil {
			return s.failRead(err)
		}
	}
	return nil
}

// atLeast makes the window n bytes long, or as long as the file allows.
func (s *source) atLeast(n int) error {
	for s.end-s.start < n && !s.eof {
		if err := s.more(); err != nil {
			return err
		}
	}
	return nil
}

// nextLine returns the first line of the window without its LF, and whether it has one;
// without, the line ends with the file. It stays in the window.
func (s *source) nextLine() (line []byte, ended bool, err error) {
	for from := 0; ; {
		if i := bytes.IndexByte(s.buf[s.start+from:s.end], '\n'); i >= 0 {
			return s.window()[: from+i : from+i], true, nil
		}
		from = s.end - s.start
		if s.eof {
			return s.window(), false, nil
		}
		if err := s.more(); err != nil {
			return nil, false, err
		}
	}
}

// fail returns an error of the data at byte at of the window.
func (s *source) fail(at int, reason string) *InputError {
	e := &InputError{Name: s.name, Offset: s.offset + int64(at), Reason: reason}
	if s.lineNumber() == 0 {
		return e
	}
	before := s.window()[:min(at, s.end-s.start)]
	e.Line = s.line + int64(bytes.Count(before, lineFeed))
	lineStart := s.lineStart
	if i := bytes.LastIndexByte(before, '\n'); i >= 0 {
		lineStart = s.offset + int64(i) + 1
	}
	e.Column = int(e.Offset-lineStart) + 1
	return e
}

// failLine returns an error of the line or record that the window begins with.
func (s *source) failLine(reason string, ways ...Suggestion) *InputError {
	e := s.fail(0, reason)
	e.Column = 0
	return e.or(ways...)
}

// or adds ways to import the file.
func (e *InputError) or(ways ...Suggestion) *InputError {
	e.Suggestions = append(e.Suggestions, ways...)
	return e
}

// failRead returns an error of the reader, after all that was read.
func (s *source) failRead(err error) *InputError {
	e := s.fail(s.end-s.start, err.Error())
	e.Column = 0
	var corrupt flate.CorruptInputError
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		e.Reason = "the compressed data is cut off"
	case errors.As(err, &corrupt), errors.Is(err, gzip.ErrChecksum), errors.Is(err, gzip.ErrHeader):
		e.Reason = "the compressed data is damaged"
	default:
		e.Err = err
	}
	return e
}
