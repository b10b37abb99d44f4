package repl

import (
	"io"
	"strconv"
	"strings"
)

// A screen is the part of a terminal in which a line is edited. It remembers the rows that it has
// drawn, so that draw can send only the rows that differ, in one write.
//
// The screen does not know where on the terminal its rows are. It counts them from the first row of
// the prompt, and moves the cursor up and down by relative distances. Each line begins with
// beginLine and ends with endLine, and any number of calls of draw come in between.
type screen struct {
	out          io.Writer
	rows         []row // the rows on the terminal; nil if nothing has been drawn
	cursorRow    int   // an index into rows
	cursorColumn int
	width        int    // the width of the terminal when rows were drawn
	cursorShape  string // the code that set the cursor's shape; empty if it has the user's own shape
}

func (s *screen) write(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	_, err := s.out.Write(b)
	return err
}

// The control codes that the screen sends. Terminals since the VT100 know them, except for the two
// that switch bracketed paste, which a terminal without that feature ignores.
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

// setCursorShape changes the shape of the cursor until the line ends.
func (s *screen) setCursorShape(code string) error {
	if code == s.cursorShape {
		return nil
	}
	s.cursorShape = code
	return s.write([]byte(code))
}

// The final bytes of the codes that move the cursor.
const (
	cursorUp    = 'A'
	cursorDown  = 'B'
	cursorRight = 'C'
)

func appendCursorCode(b []byte, distance int, direction byte) []byte {
	b = append(b, "\x1b["...)
	b = strconv.AppendInt(b, int64(distance), 10)
	return append(b, direction)
}

// appendRowMove appends the code that moves the cursor by rows: up if negative.
func appendRowMove(b []byte, rows int) []byte {
	switch {
	case rows < 0:
		return appendCursorCode(b, -rows, cursorUp)
	case rows > 0:
		return appendCursorCode(b, rows, cursorDown)
	}
	return b
}

// beginLine moves to a row of its own for a new line, and turns on bracketed paste. If the
// preceding output did not end in a newline, a % shows where it ended.
func (s *screen) beginLine(width int, colors bool) error {
	mark := "%"
	if colors {
		mark = styleCodes[selectedStyle] + "%" + plainCode
	}
	// If the cursor is at the start of a row, the mark and the blanks just fill that row, and are erased again. Otherwise
	// the blanks wrap, so the mark stays and the line begins on the next row. zsh does the same for PROMPT_SP.
	blanks := strings.Repeat(" ", width-1)
	s.forgetRows()
	return s.write([]byte(pastesOn + mark + blanks + "\r" + eraseBelow))
}

// draw changes the terminal to show f, which holds the rows and the cursor position from layOut.
func (s *screen) draw(f frame) error {
	var b []byte
	currentRow := s.cursorRow // where the codes in b leave the cursor
	// moveToRow moves to the start of a row, which may be one past the last. It creates that row
	// with a newline, because the code for moving down does not scroll the terminal.
	moveToRow := func(to int) {
		last := max(len(s.rows)-1, 0)
		if to > last {
			b = appendRowMove(b, last-currentRow)
			b = append(b, "\r\n"...)
			s.rows = append(s.rows, row{})
		} else {
			b = append(appendRowMove(b, to-currentRow), '\r')
		}
		currentRow = to
	}

	// After a resize, the remembered rows may no longer match the terminal, so start afresh.
	switch {
	case len(s.rows) > f.height: // the window has shrunk, so the first rows have scrolled away
		b = append(b, eraseScreen...)
		s.rows, currentRow = nil, 0
	case s.width != f.width && s.rows != nil:
		b = s.appendEraseAfterResize(b, f.width)
		currentRow = 0
	}
	if s.rows == nil {
		s.rows = []row{{}}
		b = append(b, '\r')
	}

	// Rewrite the rows that differ, and erase any that are left over.
	for i, r := range f.rows {
		if i < len(s.rows) && s.rows[i] == r {
			continue
		}
		moveToRow(i)
		b = appendRow(b, r.text)
		// After a full row the cursor is still on its last column, which eraseRow would clear.
		if r.width < f.width {
			b = append(b, eraseRow...)
		}
		s.rows[i] = r
	}
	if len(s.rows) > len(f.rows) {
		moveToRow(len(f.rows))
		b = append(b, eraseBelow...)
		s.rows = s.rows[:len(f.rows)]
	}

	if len(b) > 0 || currentRow != f.cursorRow || s.cursorColumn != f.cursorColumn {
		b = append(appendRowMove(b, f.cursorRow-currentRow), '\r')
		if f.cursorColumn > 0 {
			b = appendCursorCode(b, f.cursorColumn, cursorRight)
		}
	}
	s.cursorRow, s.cursorColumn, s.width = f.cursorRow, f.cursorColumn, f.width
	return s.write(b)
}

// appendRow appends the text of a row. Terminals disagree about the width of some grapheme
// clusters, such as joined emoji. After each of these, it moves the cursor to the column that the
// layout expects, so that the rest of the row stays in place.
func appendRow(b []byte, text string) []byte {
	for column := 0; text != ""; {
		if text[0] == '\x1b' { // a colour
			n := strings.IndexByte(text, 'm') + 1
			b, text = append(b, text[:n]...), text[n:]
			continue
		}
		cluster := firstCluster(text)
		width := clusterWidth(cluster)
		column += width
		text = text[len(cluster):]
		if unjoinedWidth(cluster) == width {
			b = append(b, cluster...)
			continue
		}

		// Blank the cluster's columns first, in case the terminal draws it narrower.
		b = append(b, strings.Repeat(" ", width)+strings.Repeat("\b", width)...)
		b = append(b, cluster+"\r"...)
		b = appendCursorCode(b, column, cursorRight)
	}
	return b
}

// appendEraseAfterResize appends the codes that return to the first row and erase all rows, after
// the terminal has changed to the given width. It assumes that the terminal has rewrapped the rows
// that no longer fit, so the first row may be further up than cursorRow says.
func (s *screen) appendEraseAfterResize(b []byte, width int) []byte {
	up := s.cursorColumn / width
	for _, r := range s.rows[:s.cursorRow] {
		up += max(r.width-1, 0)/width + 1
	}
	s.forgetRows()
	b = appendRowMove(b, -up)
	return append(b, "\r"+eraseBelow...)
}

// endLine leaves the text on the terminal, prints note, and moves the cursor to a new row. It also
// restores the cursor's shape and turns off bracketed paste.
func (s *screen) endLine(note string) error {
	b := appendRowMove(nil, len(s.rows)-1-s.cursorRow)
	if s.cursorShape != "" {
		b, s.cursorShape = append(b, defaultCursor...), ""
	}
	b = append(b, note+"\r\n"+pastesOff...)
	s.forgetRows()
	return s.write(b)
}

// forgetRows makes the next draw start from an empty screen, at the cursor.
func (s *screen) forgetRows() {
	s.rows = nil
	s.cursorRow, s.cursorColumn = 0, 0
}

func (s *screen) clear() error {
	s.forgetRows()
	return s.write([]byte(eraseScreen))
}

// ClearScreen erases a terminal while no line is being edited.
func ClearScreen(terminal io.Writer) error {
	_, err := io.WriteString(terminal, eraseScreen)
	return err
}
