package screentest

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/clipperhouse/displaywidth"
)

// A Screen is a snapshot of the text and the cursor of an emulated terminal.
type Screen struct {
	Rows   []string // the text of each row, without trailing spaces
	Cells  [][]Cell // the same rows, with one cell per column
	Row    int      // the cursor's row, from 0
	Column int      // the cursor's column, from 0

	// Unknown is the first escape sequence that the emulator did not recognize, or "". The emulator
	// knows few sequences on purpose, so that tests notice one that a real terminal might lack.
	Unknown string
}

// A Cell is one column of a row.
type Cell struct {
	Text  string // one grapheme cluster; "" in the second column of a wide one
	Style string // the parameters of the last SGR (colour) sequence, such as "1;32"; "" if plain
}

// String formats the screen for a test's failure message. It numbers the rows, omits empty ones,
// and notes the position of the cursor.
func (s Screen) String() string {
	var b strings.Builder
	for i, r := range s.Rows {
		if i == s.Row {
			r = fmt.Sprintf("%s   <- cursor at column %d", r, s.Column)
		}
		if r != "" {
			fmt.Fprintf(&b, "%2d %s\n", i, r)
		}
	}
	return b.String()
}

// Line returns the text of the cursor's row.
func (s Screen) Line() string { return s.Rows[s.Row] }

// Show returns the screen that a blank terminal of the given size shows after it has received out.
func Show(columns, rows int, out string) Screen {
	e := newEmulator(columns, rows)
	e.write(out)
	return e.screen()
}

// An emulator is a minimal terminal: it interprets only the control codes that a line editor needs.
// Like a modern terminal, it rewraps its rows when it becomes narrower. It has no scrollback.
type emulator struct {
	columns, height int
	rows            [][]Cell // height rows, each only as long as its content
	style           string   // the style of the text that is written next
	row, column     int      // the cursor
	full            bool     // the last column has been written, so the next character wraps
	unknown         string   // see Screen.Unknown
}

func newEmulator(columns, height int) *emulator {
	e := &emulator{columns: columns, height: height}
	for range height {
		e.rows = append(e.rows, nil)
	}
	return e
}

func (e *emulator) screen() Screen {
	s := Screen{Cells: e.rows, Row: e.row, Column: e.column, Unknown: e.unknown}
	for _, cells := range e.rows {
		var text strings.Builder
		for _, c := range cells {
			text.WriteString(c.Text)
		}
		s.Rows = append(s.Rows, strings.TrimRight(text.String(), " "))
	}
	return s
}

// write interprets a program's output, which must not end inside an escape sequence; see whole.
func (e *emulator) write(out string) {
	for out != "" {
		switch c := out[0]; {
		case c == '\x1b':
			out = out[e.escape(out):]
		case c == '\r':
			e.column, e.full, out = 0, false, out[1:]
		case c == '\n':
			e.down()
			out = out[1:]
		case c == '\b':
			e.column, e.full, out = max(e.column-1, 0), false, out[1:]
		case c == '\t':
			e.column, out = min((e.column/8+1)*8, e.columns-1), out[1:]
		case c < ' ':
			out = out[1:]
		default:
			n := strings.IndexFunc(out, func(r rune) bool { return r < ' ' })
			if n < 0 {
				n = len(out)
			}
			e.print(out[:n])
			out = out[n:]
		}
	}
}

// print writes text without control characters at the cursor, and wraps it at the right margin.
func (e *emulator) print(text string) {
	g := displaywidth.StringGraphemes(text)
	for g.Next() {
		w := g.Width()
		// The sound marks of halfwidth kana belong to the cluster before them, but terminals give
		// them a column of their own.
		_, first := utf8.DecodeRuneInString(g.Value())
		i := strings.IndexAny(g.Value()[first:], "\uff9e\uff9f")
		switch {
		case w == 0:
			continue
		case i >= 0:
			e.print(g.Value()[:first+i])
			e.print(g.Value()[first+i:])
			continue
		}

		if e.full || e.column+w > e.columns {
			e.column = 0
			e.down()
		}
		e.cell(e.column, g.Value())
		if w == 2 {
			e.cell(e.column+1, "")
		}
		e.column += w
		// As in a real terminal, the cursor stays on the last column until another character
		// arrives.
		if e.full = e.column == e.columns; e.full {
			e.column--
		}
	}
}

// cell sets a cell in the cursor's row, and pads the row with spaces up to it.
func (e *emulator) cell(column int, text string) {
	r := e.rows[e.row]
	for len(r) <= column {
		r = append(r, Cell{Text: " "})
	}
	r[column] = Cell{text, e.style}
	e.rows[e.row] = r
}

// down moves the cursor down one row, or scrolls if it is on the last row.
func (e *emulator) down() {
	e.full = false
	if e.row++; e.row == e.height {
		e.row--
		e.rows = append(e.rows[1:], nil)
	}
}

// escape interprets the escape sequence at the start of out, and returns its length. It records a
// sequence that it does not know. If that sequence is incomplete or does not begin with ESC [,
// escape consumes all of out.
func (e *emulator) escape(out string) int {
	if len(out) > 1 && (out[1] == '=' || out[1] == '>') {
		return 2 // selects the keypad mode, which does not affect the screen
	}

	// A control sequence is ESC [, parameters, and a final byte from 0x40 to 0x7e.
	end := 2
	for end < len(out) && (out[end] < 0x40 || out[end] > 0x7e) {
		end++
	}
	if end >= len(out) || out[1] != '[' {
		e.recordUnknown(out[:min(end, len(out))])
		return len(out)
	}

	parameter, final := out[2:end], out[end]
	n, _ := strconv.Atoi(parameter)
	switch final {
	case 'A': // cursor up
		e.row, e.full = max(e.row-max(n, 1), 0), false
	case 'B': // cursor down
		e.row, e.full = min(e.row+max(n, 1), e.height-1), false
	case 'C': // cursor right
		e.column, e.full = min(e.column+max(n, 1), e.columns-1), false
	case 'H': // cursor to the top left corner
		e.row, e.column, e.full = 0, 0, false
	case 'J': // erase from the cursor on or, with the parameter 2, the whole screen
		e.erase(e.row, e.column)
		from := e.row + 1
		if n == 2 {
			from = 0
		}
		for i := from; i < e.height; i++ {
			e.erase(i, 0)
		}
	case 'K': // erase the rest of the row
		e.erase(e.row, e.column)
	case 'm': // set the style
		e.style = strings.TrimPrefix(parameter, "0")
	case 'h', 'l', 'q': // modes and the cursor's shape, which a Screen does not record
	default:
		e.recordUnknown(out[:end+1])
	}
	return end + 1
}

// erase clears a row from a column on.
func (e *emulator) erase(row, column int) {
	e.rows[row] = e.rows[row][:min(column, len(e.rows[row]))]
}

// recordUnknown records an unrecognized sequence, if it is the first.
func (e *emulator) recordUnknown(sequence string) {
	if e.unknown == "" {
		e.unknown = sequence
	}
}

// resize changes the size of the terminal. It wraps the rows that are now too wide, and scrolls so
// that the cursor stays on the screen. It does not rejoin rows when the terminal becomes wider.
func (e *emulator) resize(columns, height int) {
	var rows [][]Cell
	row, column := 0, e.column
	for i, cells := range e.rows {
		if i == e.row {
			row = len(rows) + e.column/columns
			column = e.column % columns
		}
		for len(cells) > columns {
			rows = append(rows, cells[:columns:columns])
			cells = cells[columns:]
		}
		rows = append(rows, cells)
	}

	for len(rows) > height && row >= height {
		rows, row = rows[1:], row-1
	}
	rows = rows[:min(len(rows), height)]
	for len(rows) < height {
		rows = append(rows, nil)
	}
	*e = emulator{columns: columns, height: height, rows: rows, row: row, column: column, style: e.style, unknown: e.unknown}
}

// whole returns the length of out without an incomplete escape sequence or UTF-8 character at its
// end. A read from a pseudo-terminal can end in the middle of either.
func whole(out string) int {
	if i := strings.LastIndexByte(out, '\x1b'); i >= 0 && len(out)-i < 16 {
		rest := out[i+1:]
		if rest == "" || (rest[0] == '[' && strings.IndexFunc(rest[1:], func(r rune) bool { return r >= 0x40 && r <= 0x7e }) < 0) {
			return i
		}
	}

	for i := len(out) - 1; i >= max(len(out)-3, 0); i-- {
		if utf8.RuneStart(out[i]) {
			if !utf8.FullRuneInString(out[i:]) {
				return i
			}
			break
		}
	}
	return len(out)
}
