package files

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"errors"
	"io"
)

const (
	// readSize is the minimum size of a read, in bytes.
	readSize = 256 << 10

	// maxRecordText is the maximum size of one record's text, in bytes. A value of MaxValueSize bytes takes up to four
	// times as much when it is escaped as \xHH.
	maxRecordText = 128<<20 + 1<<20

	// largeWindow is the size, in bytes, beyond which a growing window is allocated at its maximum size at once.
	// Untouched pages cost nothing, whereas each doubling would keep both the old and the new buffer in memory.
	largeWindow = 16 << 20
)

// A source buffers an input file. It exposes a window of unconsumed bytes, which grows until it holds a whole record,
// and tracks the window's position in the file. Each format's reader parses the window and then consumes the bytes that
// it has used.
type source struct {
	r    io.Reader
	name string

	buf        []byte
	start, end int  // buf[start:end] is the window
	eof        bool // nothing comes after the window

	offset      int64 // file offset of the window
	line        int64 // 1-based line number of the window's start; 0 if the format has no lines
	lineStart   int64 // file offset of that line
	countedUpTo int   // lines are counted up to here in buf; see lineNumber
}

// newSource returns a source that reads r. It counts no lines until countLines is called.
func newSource(r io.Reader, name string) source { return source{r: r, name: name} }

// replace makes text the whole input, and starts again in line 1.
func (s *source) replace(text []byte) {
	*s = source{name: s.name, buf: text, end: len(text), eof: true, line: 1}
}

// rest returns a reader of the window and of all that follows it.
func (s *source) rest() io.Reader { return io.MultiReader(bytes.NewReader(s.window()), s.r) }

// countLines says that the window is at the start of the given line.
func (s *source) countLines(line int64) { s.line, s.lineStart = line, s.offset }

// setPosition sets the position that the next error reports, for a reader that has taken the rest of the input.
func (s *source) setPosition(line, column int) {
	s.line, s.lineStart, s.offset, s.countedUpTo = int64(line), 0, int64(column-1), s.start
}

// buffered returns the window, and the consumed bytes before it that are still in memory.
func (s *source) buffered() []byte { return s.buf[:s.end] }

// window returns the bytes that have been read but not consumed. The slice is valid until the next call to fill.
func (s *source) window() []byte { return s.buf[s.start:s.end] }

// consume removes the first n bytes from the window.
func (s *source) consume(n int) {
	s.start += n
	s.offset += int64(n)
}

// lineNumber returns the line number of the start of the window. Lines are counted lazily, because most files have no
// errors to report.
func (s *source) lineNumber() int64 {
	used := s.buf[s.countedUpTo:s.start]
	last := bytes.LastIndexByte(used, '\n') + 1
	if last > 0 && s.line > 0 {
		s.line += int64(bytes.Count(used, lineFeed))
		s.lineStart = s.offset - int64(len(used)-last)
	}
	s.countedUpTo = s.start
	return s.line
}

// fill reads more input. It doubles the window, so that a parser that restarts from the beginning of the window still
// takes linear time. At the end of the file it sets eof.
func (s *source) fill() error {
	have := s.end - s.start
	if have >= maxRecordText {
		return s.errorAt(0, "a record of more than 128 MiB")
	}
	want := min(max(readSize, 2*have), maxRecordText)
	isTooLarge := len(s.buf) > largeWindow && want <= largeWindow/8 // the large record has been consumed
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
		s.buf, s.start, s.end, s.countedUpTo = buf, 0, have, 0
	}
	for s.end-s.start < want && !s.eof {
		n, err := s.r.Read(s.buf[s.end : s.start+want])
		s.end += n
		if err == io.EOF {
			s.eof = true
		} else if err != nil {
			return s.readError(err)
		}
	}
	return nil
}

// ensure reads until the window holds at least n bytes or the file ends.
func (s *source) ensure(n int) error {
	for s.end-s.start < n && !s.eof {
		if err := s.fill(); err != nil {
			return err
		}
	}
	return nil
}

// nextLine returns the first line of the window without its LF, and whether it had an LF. Only the last line of a file
// can lack one. The line is not consumed.
func (s *source) nextLine() (line []byte, ended bool, err error) {
	for from := 0; ; {
		i := bytes.IndexByte(s.buf[s.start+from:s.end], '\n')
		if i >= 0 {
			return s.window()[: from+i : from+i], true, nil
		}
		from = s.end - s.start
		if s.eof {
			return s.window(), false, nil
		}
		if err := s.fill(); err != nil {
			return nil, false, err
		}
	}
}

// errorAt returns an error about the byte at offset at in the window.
func (s *source) errorAt(at int, reason string) *InputError {
	e := &InputError{Name: s.name, Offset: s.offset + int64(at), Reason: reason}
	if s.lineNumber() == 0 {
		return e
	}
	before := s.window()[:min(at, s.end-s.start)]
	e.Line = s.line + int64(bytes.Count(before, lineFeed))
	lineStart := s.lineStart
	i := bytes.LastIndexByte(before, '\n')
	if i >= 0 {
		lineStart = s.offset + int64(i) + 1
	}
	e.Column = int(e.Offset-lineStart) + 1
	return e
}

// lineError returns an error about the whole line or record at the start of the window.
func (s *source) lineError(reason string, suggestions ...Suggestion) *InputError {
	e := s.errorAt(0, reason)
	e.Column = 0
	return e.suggest(suggestions...)
}

// fileError returns an error about the file as a whole.
func (s *source) fileError(reason string) *InputError {
	return &InputError{Name: s.name, Reason: reason}
}

// readError converts a read error to an InputError positioned at the end of the data read so far.
func (s *source) readError(err error) *InputError {
	e := s.errorAt(s.end-s.start, err.Error())
	e.Column = 0
	var corrupt flate.CorruptInputError
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		e.Reason = "the compressed data is cut off"
	case errors.As(err, &corrupt), errors.Is(err, gzip.ErrChecksum), errors.Is(err, gzip.ErrHeader):
		e.Reason = "the compressed data is damaged"
	case errors.Is(err, errInvalidUTF16):
		if e.Line == 0 { // lines are not counted yet, and an offset in the converted text would mislead
			e.Line = 1 + int64(bytes.Count(s.window(), lineFeed))
		}
	default:
		e.Err = err
	}
	return e
}

// encodingError returns the error for text that is not UTF-8. A legacy encoding cannot be detected reliably, so the
// user must name it.
func (s *source) encodingError() *InputError {
	return s.lineError("text that is not UTF-8",
		Suggestion{Text: "if Windows saved it in Western Europe or America (iconv converts other encodings)", Flags: []string{"--encoding", "windows-1252"}},
		Suggestion{Text: "to keep the bytes as they are", Flags: []string{"--encoding", "bytes"}})
}

// errSampleEnd ends a trial on a sample that is only the start of the input.
var errSampleEnd = errors.New("end of the sample")

// sampleReader returns a reader of text. Unless text is a whole input, it ends with errSampleEnd.
func sampleReader(text io.Reader, isWhole bool) io.Reader {
	if isWhole {
		return text
	}
	return io.MultiReader(text, failingReader{errSampleEnd})
}

type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }
