package repl

import (
	"io"
	"strconv"
	"strings"
)

// A screen is the part of a terminal in which a line is edited. It knows what is shown there, and writes only the
// difference, in one write.
type screen struct {
	out    io.Writer
	rows   []row // what is shown
	cursor int   // the row it stands on
	column int
	width  int    // of the terminal when that was drawn
	shape  string // the code that set the shape of the cursor; empty: it has the user's shape
}

func (s *screen) write(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	_, err := s.out.Write(b)
	return err
}

// The codes that the screen uses. Terminals since the VT100 know them, but for the paste, which others ignore.
const (
	eraseRow    = "\x1b[K" // from the cursor on
	eraseBelow  = "\x1b[J" // from the cursor on
	eraseScreen = "\x1b[H\x1b[2J"
	pastesOn    = "\x1b[?2004h"
	pastesOff   = "\x1b[?2004l"
	bell        = "\a"
)

// The codes for the shape of the cursor (DECSCUSR).
const (
	defaultCursor = "\x1b[0 q"
	blockCursor   = "\x1b[2 q"
	barCursor     = "\x1b[6 q"
)

// setShape changes the shape of the cursor until the line ends.
func (s *screen) setShape(code string) error {
	if code == s.shape {
		return nil
	}
	s.shape = code
	return s.write([]byte(code))
}

// move appends the code that moves the cursor by rows: up if negative.
func move(b []byte, rows int) []byte {
	switch {
	case rows < 0:
		return append(strconv.AppendInt(append(b, "\x1b["...), int64(-rows), 10), 'A')
	case rows > 0:
		return append(strconv.AppendInt(append(b, "\x1b["...), int64(rows), 10), 'B')
	}
	return b
}

// begin prepares the terminal for a line on a row of its own. If the output of a program did not end in a newline, a
// mark shows where it ended.
func (s *screen) begin(width int, colors bool) error {
	mark := "%"
	if colors {
		mark = codes[chosen] + "%" + plainCode
	}
	// At the start of a row the blanks end at its edge, else on the next row.
	blanks := strings.Repeat(" ", width-1)
	s.rows, s.cursor, s.column = nil, 0, 0
	return s.write([]byte(pastesOn + mark + blanks + "\r" + eraseBelow))
}

func (s *screen) draw(f frame) error {
	var b []byte
	at := s.cursor // where the cursor is meanwhile
	goTo := func(to int) {
		if last := max(len(s.rows)-1, 0); to > last {
			b = move(b, last-at)
			b = append(b, "\r\n"...)
			s.rows = append(s.rows, row{})
		} else {
			b = append(move(b, to-at), '\r')
		}
		at = to
	}
	switch {
	case len(s.rows) > f.height: // the beginning is gone: the terminal became lower
		b = append(b, eraseScreen...)
		s.rows, at = nil, 0
	case s.width != f.width && s.rows != nil:
		b = s.forget(b, f.width)
		at = 0
	}
	if s.rows == nil {
		s.rows = []row{{}}
		b = append(b, '\r')
	}
	for i, r := range f.rows {
		if i < len(s.rows) && s.rows[i] == r {
			continue
		}
		goTo(i)
		b = appendRow(b, r.text)
		if r.width < f.width {
			b = append(b, eraseRow...)
		}
		s.rows[i] = r
	}
	if len(s.rows) > len(f.rows) {
		goTo(len(f.rows))
		b = append(b, eraseBelow...)
		s.rows = s.rows[:len(f.rows)]
	}
	if len(b) > 0 || at != f.cursor || s.column != f.column {
		b = append(move(b, f.cursor-at), '\r')
		if f.column > 0 {
			b = append(strconv.AppendInt(append(b, "\x1b["...), int64(f.column), 10), 'C')
		}
	}
	s.cursor, s.column, s.width = f.cursor, f.column, f.width
	return s.write(b)
}

// appendRow appends the text of a row. Terminals disagree about the width of some characters, so a code moves the
// cursor to the right column after each of them.
func appendRow(b []byte, text string) []byte {
	for column := 0; text != ""; {
		if text[0] == '\x1b' { // a colour
			n := strings.IndexByte(text, 'm') + 1
			b, text = append(b, text[:n]...), text[n:]
			continue
		}
		p := cluster(text)
		width := clusterWidth(p)
		column, text = column+width, text[len(p):]
		if apart(p) == width {
			b = append(b, p...)
			continue
		}
		b = append(b, strings.Repeat(" ", width)+strings.Repeat("\b", width)...) // a terminal may show less
		b = append(append(b, p...), "\r\x1b["...)
		b = append(strconv.AppendInt(b, int64(column), 10), 'C')
	}
	return b
}

// forget erases the text after the width of the terminal has changed. Rows that are wider than the terminal take more
// rows now.
func (s *screen) forget(b []byte, width int) []byte {
	up := s.column / width
	for _, r := range s.rows[:s.cursor] {
		up += max(r.width-1, 0)/width + 1
	}
	s.rows, s.cursor, s.column = nil, 0, 0
	return append(append(move(b, -up), '\r'), eraseBelow...)
}

// end leaves the text on the screen, and moves the cursor to a new row.
func (s *screen) end(note string) error {
	b := move(nil, len(s.rows)-1-s.cursor)
	if s.shape != "" {
		b, s.shape = append(b, defaultCursor...), ""
	}
	b = append(b, note+"\r\n"+pastesOff...)
	s.rows, s.cursor, s.column = nil, 0, 0
	return s.write(b)
}

func (s *screen) clear() error {
	s.rows, s.cursor, s.column = nil, 0, 0
	return s.write([]byte(eraseScreen))
}

// ClearScreen erases a terminal while no line is being edited.
func ClearScreen(terminal io.Writer) error {
	_, err := io.WriteString(terminal, eraseScreen)
	return err
}
