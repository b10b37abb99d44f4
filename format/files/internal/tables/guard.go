package tables

import (
	"bytes"
	"io"
	"slices"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// Nothing in a table that export --key writes names its dialect, and the same bytes can be two
// different tables: kvsh's TSV with a stray quote is also Python's TSV with a cell of several
// lines. No reader can be right about both, so the writer has to avoid such bytes.

// A Guard passes on an exported table, and makes sure that import can read it back. It gives the
// head of the table, which is the header and the rows from which the dialect is detected, to
// import's own reader. If the cells come back, at once or with the flags of a hint, no byte
// changes. Otherwise the guard writes the same cells with more quoting. If that does not help
// either, Misreading says so.
type Guard struct {
	// These fields never change.
	w              io.Writer
	dialect        dialect
	isTSV, isSheet bool
	importOnce     ImportFunc

	// These fields track the progress through the table.
	phase    guardPhase
	held     []byte     // text that has not been written yet
	header   []byte     // the first row as the exporter wrote it
	runs     quotedRuns // used for TSV that is not requoted
	requoter *requoter  // used in the phase requoting

	// These fields hold the result.
	misreading  *Misreading
	hasEmptyRow bool // a checked row has only empty cells, and import skips it
}

// A guardPhase says what a Guard does with the next rows.
type guardPhase uint8

const (
	// awaitingHead means that the next rows are the head, whose check selects one of the other
	// phases.
	awaitingHead guardPhase = iota

	// awaitingQuoting is like passing, for TSV of one column in which no row has decided the
	// quoting style yet. The rows that decide it are read back too.
	awaitingQuoting

	// passing means that rows are written as they are, except for the one quote that quotedRuns may
	// escape.
	passing

	// requoting means that all rows are written with more quoting.
	requoting
)

// headSize is the number of bytes that are read back, rounded up to whole rows. Import detects the
// dialect in its first read.
const headSize = codec.ReadSize

// A Misreading describes an exported table that import would not read back as it is.
type Misreading struct {
	Flags    []string // the flags with which import does read it back; nil if there are none
	IsSilent bool     // import would store other cells, without an error or a warning
}

// An Outcome says how a table fares in an import. A greater outcome is worse.
type Outcome int

const (
	ReturnsAtOnce   Outcome = iota // import finds the exported cells
	returnsByHint                  // import refuses the table, but has a hint that works
	MisreadAloud                   // import warns, or refuses the table and has no hint that works
	MisreadSilently                // import finds other cells, and does not warn
)

func (o Outcome) isMisread() bool { return o >= MisreadAloud }

// An ImportFunc imports text with the given flags, and compares the names and cells that the reader
// finds with want. It also returns the hints of a refusal. The format is given as an option or,
// with byName, by the name of the file.
type ImportFunc func(text []byte, byName bool, flags []string, want [][]string) (Outcome, []codec.Suggestion)

// NewGuard returns a guard for a table of CSV or TSV.
func NewGuard(w io.Writer, k Kind, isSheet bool, importOnce ImportFunc) *Guard {
	return &Guard{w: w, dialect: exportDialect(k), isTSV: k == TSV, isSheet: isSheet, importOnce: importOnce}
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

	_, err := g.w.Write(g.process(g.held[:end], false))
	g.held = append(g.held[:0], g.held[end:]...)
	return len(p), err
}

// Close writes the rest of the table. It does not close the underlying writer.
func (g *Guard) Close() error {
	if len(g.held) == 0 {
		return nil
	}

	// An export that has failed may end inside a row.
	end := g.endOfRows(g.held)
	text := slices.Concat(g.process(g.held[:end], true), g.held[end:])
	g.held = nil
	_, err := g.w.Write(text)
	return err
}

// endOfRows returns the length of the complete rows at the start of text.
func (g *Guard) endOfRows(text []byte) int {
	end := bytes.LastIndexByte(text, '\n') + 1
	if g.isTSV {
		return end
	}

	// In CSV, a line feed after an odd number of quotes is part of a cell.
	quotes := bytes.Count(text[:end], quoteMark)
	for quotes%2 == 1 {
		lineStart := bytes.LastIndexByte(text[:end-1], '\n') + 1
		quotes -= bytes.Count(text[lineStart:end], quoteMark)
		end = lineStart
	}
	return end
}

// process takes the next complete rows, and returns the text to write for them. isLast says that no
// rows follow.
func (g *Guard) process(rows []byte, isLast bool) (text []byte) {
	switch {
	case len(rows) == 0:
		return nil
	case g.phase == awaitingHead:
		text, g.phase = g.processHead(rows, isLast)
		return text
	case g.phase == requoting:
		return g.requoter.requote(rows)
	case !g.isTSV:
		return rows
	}

	text = g.runs.breakJoin(rows)
	if g.phase == awaitingQuoting && hasQuoting(rows) {
		g.checkLateRows(rows, text)
		g.phase = passing
	}
	return text
}

// processHead reads back the head of the table. It returns the text to write for it, and the phase
// for the remaining rows.
func (g *Guard) processHead(head []byte, isWholeTable bool) (text []byte, next guardPhase) {
	g.header = bytes.Clone(g.headerOf(head))
	want, hasEmptyRow := g.cellsOf(head)
	g.hasEmptyRow = hasEmptyRow
	hasRecords := len(want) > 1
	if !hasRecords {
		return head, passing
	}

	// First try the rows as the exporter wrote them.
	text = head
	if g.isTSV && !isWholeTable {
		// The head alone cannot show whether a later quote would make import join lines.
		text = g.runs.breakJoin(head)
	}
	outcome := g.readBack(text, want)
	isQuotingUndecided := g.isTSV && len(want[0]) == 1 && !hasQuoting(head)
	if outcome == ReturnsAtOnce && isQuotingUndecided {
		return text, awaitingQuoting
	}
	if !outcome.isMisread() {
		return text, passing
	}

	// Then try them with more quoting.
	q := newRequoter(g.dialect, g.header, g.isSheet)
	requoted := slices.Concat(q.newHeader, q.requote(head[len(g.header):]))
	if !g.readBack(requoted, want).isMisread() {
		g.requoter = q
		return requoted, requoting
	}

	g.misreading = g.describeMisreading(text, want, outcome)
	return text, passing
}

// checkLateRows reads back rows from beyond the head, as if they directly followed the header. It
// takes them both as they were exported and as they will be written.
func (g *Guard) checkLateRows(exported, written []byte) {
	want, hasEmptyRow := g.cellsOf(slices.Concat(g.header, exported))
	g.hasEmptyRow = g.hasEmptyRow || hasEmptyRow

	table := slices.Concat(g.header, written)
	outcome := g.readBack(table, want)
	if outcome.isMisread() {
		g.misreading = g.describeMisreading(table, want, outcome)
	}
}

// hasQuoting reports whether lines of TSV have an escape, or begin with a quote.
func hasQuoting(lines []byte) bool {
	return lines[0] == '"' || bytes.Contains(lines, []byte("\n\"")) || bytes.IndexByte(lines, '\\') >= 0
}

// readBack imports text, whose format may be known from an option or from the name of the file. It
// returns the worse outcome.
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

// describeMisreading finds out whether text, which import has misread, yields the cells in want if
// flags spell out its dialect.
func (g *Guard) describeMisreading(text []byte, want [][]string, outcome Outcome) *Misreading {
	separator := ","
	if g.isTSV {
		separator = "tab"
	}
	flags := []string{"--separator", separator, "--quotes", g.dialect.style().name, "--header", "1"}
	withFlags, _ := g.importOnce(text, false, flags, want)

	misreading := &Misreading{IsSilent: outcome == MisreadSilently}
	if withFlags == ReturnsAtOnce && !g.hasEmptyRow {
		misreading.Flags = flags
	}
	return misreading
}

// headerOf returns the first row of a table. In a sheet, it includes the byte order mark.
func (g *Guard) headerOf(text []byte) []byte {
	r := row{dialect: g.dialect}
	n, _, fault := r.split(bytes.TrimPrefix(text, []byte(codec.ByteOrderMark)))
	if fault != nil {
		n = fault.offset
	}
	if g.isSheet {
		n += len(codec.ByteOrderMark)
	}
	return text[:n]
}

// cellsOf returns the header and the records of the table in text. It leaves out the empty rows
// that import skips, and reports whether there were any.
func (g *Guard) cellsOf(text []byte) (table [][]string, hasEmptyRow bool) {
	if g.isSheet {
		text = bytes.TrimPrefix(text, []byte(codec.ByteOrderMark))
	}

	r := row{dialect: g.dialect}
	for len(text) > 0 {
		n, _, fault := r.split(text)
		if fault != nil {
			break
		}
		isQuoted := r.isOneQuotedField(text)
		text = text[n:]

		cells := make([]string, len(r.fields))
		for i, field := range r.fields {
			if g.isSheet {
				field = bytes.TrimPrefix(field, []byte{format.SheetMark})
			}
			cells[i] = string(field)
		}

		isHeader := len(table) == 0
		if isHeader || isQuoted || slices.ContainsFunc(cells, func(cell string) bool { return cell != "" }) {
			table = append(table, cells)
		} else {
			hasEmptyRow = true
		}
	}
	return table, hasEmptyRow
}
