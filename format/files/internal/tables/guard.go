package tables

import (
	"bytes"
	"io"
	"slices"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// Nothing in a table that export --key writes names its dialect, and the same bytes can be two different tables: kvsh's TSV
// with a stray quote is also Python's TSV with a cell of several lines. No reader can be right about both, so the writer has to
// avoid such bytes.

// A Guard passes on an exported table, and makes sure that import can read it back. It gives the head of the table, from
// which the dialect is detected, to import's own reader. If the cells come back, at once or by a hint, no byte changes.
// Otherwise the guard writes the same cells with more quoting. If that does not help either, Misreading says so.
type Guard struct {
	w              io.Writer
	isTSV, isSheet bool
	importOnce     ImportFunc
	row            row    // splits rows in the dialect of the export
	held           []byte // text that has not been written yet

	header         []byte // the first row as the exporter wrote it; nil until the head has been checked
	explicitHeader []byte // the header as spellExplicitly writes it; nil unless that spelling is in use
	awaitsQuoting  bool   // import has not yet seen the row that decides the quoting of a TSV file of one column
	hasEmptyRow    bool   // a row of the head has only empty cells, which import takes for no record in any spelling
	runs           quotedRuns
	misreading     *Misreading
}

// A Misreading describes an exported table that import would not read back as it is.
type Misreading struct {
	Flags    []string // the flags with which import does read it back; nil if there are none
	IsSilent bool     // import would store other cells, without an error or a warning
}

// headSize is the number of bytes that are read back, rounded up to whole rows. Import detects the dialect in its first read.
const headSize = codec.ReadSize

// An ImportFunc imports text with the given flags, and compares the names and cells that the reader finds with want. It also returns
// the hints of a refusal. The format is given as an option or, with byName, by the name of the file.
type ImportFunc func(text []byte, byName bool, flags []string, want [][]string) (Outcome, []codec.Suggestion)

// NewGuard returns a guard for a table of CSV or TSV.
func NewGuard(w io.Writer, k Kind, isSheet bool, importOnce ImportFunc) *Guard {
	g := &Guard{w: w, isTSV: k == TSV, isSheet: isSheet, importOnce: importOnce}
	g.row.dialect = dialect{separator: ',', quotes: true}
	if g.isTSV {
		g.row.dialect = dialect{separator: '\t', backslashes: true}
	}
	return g
}

// Misreading returns nil if the table comes back. It is final after Close.
func (g *Guard) Misreading() *Misreading {
	if g.misreading == nil && g.hasEmptyRow {
		return &Misreading{}
	}
	return g.misreading
}

// Write takes the next part of the table, which may end anywhere.
func (g *Guard) Write(p []byte) (int, error) {
	g.held = append(g.held, p...)
	if len(g.held) < headSize {
		return len(p), nil
	}
	end := g.endOfRows(g.held)
	if end < headSize {
		return len(p), nil
	}
	_, err := g.w.Write(g.respell(g.held[:end], false))
	g.held = append(g.held[:0], g.held[end:]...)
	return len(p), err
}

// Close writes the rest of the table. It does not close the underlying writer.
func (g *Guard) Close() error {
	if len(g.held) == 0 {
		return nil
	}
	end := g.endOfRows(g.held) // An export that has failed may end inside a row.
	text := slices.Concat(g.respell(g.held[:end], true), g.held[end:])
	g.held = nil
	_, err := g.w.Write(text)
	return err
}

// endOfRows returns the length of the complete rows at the start of text.
func (g *Guard) endOfRows(text []byte) int {
	end := bytes.LastIndexByte(text, '\n') + 1
	if !g.row.quotes {
		return end
	}
	// In CSV, a line feed after an odd number of quotes is part of a cell.
	for quotes := bytes.Count(text[:end], quoteMark); quotes%2 == 1; {
		lineStart := bytes.LastIndexByte(text[:end-1], '\n') + 1
		quotes -= bytes.Count(text[lineStart:end], quoteMark)
		end = lineStart
	}
	return end
}

// respell returns the text to write for the next complete rows. isLast says that no rows follow them.
func (g *Guard) respell(rows []byte, isLast bool) []byte {
	switch {
	case len(rows) == 0:
		return nil
	case g.header == nil:
		return g.checkHead(rows, isLast)
	case g.explicitHeader != nil:
		return g.spellExplicitly(rows)
	case !g.isTSV:
		return rows
	}
	text := g.runs.breakJoin(rows)
	if g.awaitsQuoting && hasQuoting(rows) {
		g.awaitsQuoting = false
		table, want := slices.Concat(g.header, text), g.cellsOf(slices.Concat(g.header, rows))
		g.judge(table, want, g.readBack(table, want))
	}
	return text
}

// checkHead reads back the header and the first rows, and returns them in the spelling that it chooses for the table.
func (g *Guard) checkHead(head []byte, isWhole bool) []byte {
	n, _, _ := g.row.split(bytes.TrimPrefix(head, []byte(codec.ByteOrderMark)))
	if g.isSheet {
		n += len(codec.ByteOrderMark)
	}
	g.header = bytes.Clone(head[:n])
	text, want := head, g.cellsOf(head)
	if len(want) < 2 { // no record to read back
		return head
	}
	if g.isTSV && !isWhole { // The head alone cannot show whether a later quote completes a join.
		text = g.runs.breakJoin(head)
	}
	result := g.readBack(text, want)
	if result > returnsByHint {
		g.explicitHeader = g.spellExplicitly(g.header)
		explicit := slices.Concat(g.explicitHeader, g.spellExplicitly(head[n:]))
		if explicitResult := g.readBack(explicit, want); explicitResult <= returnsByHint {
			text, result = explicit, explicitResult
		} else {
			g.explicitHeader = nil
		}
	}
	g.awaitsQuoting = result == ReturnsAtOnce && len(want[0]) == 1 && !hasQuoting(head)
	g.judge(text, want, result)
	return text
}

// hasQuoting reports whether lines of TSV have an escape, or begin with a quote.
func hasQuoting(lines []byte) bool {
	return lines[0] == '"' || bytes.Contains(lines, []byte("\n\"")) || bytes.IndexByte(lines, '\\') >= 0
}

// judge sets g.misreading, given the result of reading back text, which has the cells in want.
func (g *Guard) judge(text []byte, want [][]string, result Outcome) {
	if result <= returnsByHint {
		return
	}
	g.misreading = &Misreading{IsSilent: result == MisreadSilently}
	separator := ","
	if g.isTSV {
		separator = "tab"
	}
	flags := []string{"--separator", separator, "--quotes", g.row.style().name, "--header", "1"}
	if result, _ := g.importOnce(text, false, flags, want); result == ReturnsAtOnce && !g.hasEmptyRow {
		g.misreading.Flags = flags
	}
}

// cellsOf returns the names and the cells of the table in text, without its empty rows.
func (g *Guard) cellsOf(text []byte) (table [][]string) {
	if g.isSheet {
		text = bytes.TrimPrefix(text, []byte(codec.ByteOrderMark))
	}
	for len(text) > 0 {
		n, _, fault := g.row.split(text)
		if fault != "" {
			break
		}
		text = text[n:]
		cells := make([]string, len(g.row.fields))
		for i, field := range g.row.fields {
			if g.isSheet {
				field = bytes.TrimPrefix(field, []byte{format.SheetMark})
			}
			cells[i] = string(field)
		}
		if table == nil || slices.ContainsFunc(cells, func(cell string) bool { return cell != "" }) {
			table = append(table, cells)
		} else {
			g.hasEmptyRow = true
		}
	}
	return table
}

// An Outcome says how a table fares in an import. A greater outcome is worse.
type Outcome int

const (
	ReturnsAtOnce Outcome = iota
	returnsByHint
	MisreadAloud // import warns, or refuses the table and has no hint that works
	MisreadSilently
)

// readBack imports text, whose format may be known from an option or from the name of the file. It returns the worse outcome.
func (g *Guard) readBack(text []byte, want [][]string) (worst Outcome) {
	for _, byName := range []bool{false, true} {
		result, hints := g.importOnce(text, byName, nil, want)
		works := func(hint codec.Suggestion) bool {
			result, _ := g.importOnce(text, byName, hint.Flags, want)
			return hint.Convert == "" && result == ReturnsAtOnce
		}
		if slices.ContainsFunc(hints, works) {
			result = returnsByHint
		}
		worst = max(worst, result)
	}
	return worst
}

var (
	quoteMark    = []byte{'"'}
	escapedQuote = []byte(`\x22`)
)

// spellExplicitly rewrites complete rows so that they suggest no other dialect. In TSV, it escapes a quote at the start of a cell.
// In CSV, it quotes the cells that have another separator, or could be a code fence.
func (g *Guard) spellExplicitly(rows []byte) []byte {
	out := make([]byte, 0, len(rows)+len(rows)/8)
	if g.explicitHeader == nil && g.isSheet {
		out, rows = append(out, codec.ByteOrderMark...), rows[len(codec.ByteOrderMark):]
	}
	for len(rows) > 0 {
		n, _, fault := g.row.split(rows)
		if fault != "" {
			return append(out, rows...)
		}
		start := len(out)
		for i := range g.row.starts {
			end := n
			if i+1 < len(g.row.starts) {
				end = g.row.starts[i+1]
			}
			out = g.appendExplicit(out, rows[g.row.starts[i]:end-1])
			out = append(out, rows[end-1]) // the separator or the line feed
		}
		// Import skips an exact copy of the header, so a record with the same cells takes the spelling that the header has given up.
		if bytes.Equal(out[start:], g.explicitHeader) {
			out = append(out[:start], g.header...)
		}
		rows = rows[n:]
	}
	return out
}

// appendExplicit appends one field, which is given as the exporter wrote it.
func (g *Guard) appendExplicit(dst, field []byte) []byte {
	startsWithQuote := bytes.HasPrefix(field, quoteMark)
	switch {
	case g.row.backslashes && startsWithQuote:
		return append(append(dst, escapedQuote...), field[1:]...)
	case g.row.quotes && !startsWithQuote && bytes.ContainsAny(field, ";|\t`"):
		return append(append(append(dst, '"'), field...), '"')
	}
	return append(dst, field...)
}

// quotedRuns follows a TSV export as a reader of Excel's dialect would. For that reader, a cell that begins with an unpaired quote
// opens a quoted field. If the next quote is doubled, however many lines later, import takes it for proof of Excel's dialect, and
// joins the lines.
type quotedRuns struct {
	isOpen    bool // the reader is inside a quoted field
	isRefuted bool // the reader has met a syntax error, which rules out its dialect
}

// breakJoin returns the next complete lines, with the second half of such a doubled quote escaped. That refutes Excel's dialect, so
// it happens at most once in a table.
func (q *quotedRuns) breakJoin(lines []byte) []byte {
	isCellBoundary := func(c byte) bool { return c == '\t' || c == '\n' }
	for at := 0; !q.isRefuted; at++ {
		i := bytes.IndexByte(lines[at:], '"')
		if i < 0 {
			break
		}
		at += i
		if !q.isOpen {
			q.isOpen = at == 0 || isCellBoundary(lines[at-1])
			continue
		}
		next := lines[at+1]
		q.isOpen, q.isRefuted = false, !isCellBoundary(next)
		if next == '"' {
			return slices.Concat(lines[:at+1], escapedQuote, lines[at+2:])
		}
	}
	return lines
}

// HasRow reports whether the current row has the given cells.
func (t *Reader) HasRow(cells []string) bool {
	return slices.EqualFunc(t.fields, cells, func(field []byte, cell string) bool { return string(field) == cell })
}

// HasHeader reports whether the header has the given cells.
func (t *Reader) HasHeader(cells []string) bool { return slices.Equal(t.headerNames, cells) }
