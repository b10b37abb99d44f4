package tables

import (
	"bytes"
	"cmp"
	"io"
	"slices"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// A table that export --key writes does not name its dialect, and the same bytes can be two
// different tables. These lines are two rows in kvsh's TSV, where quotes are literal, but one row
// with a multi-line cell in Python's TSV:
//
//	a<tab>"x
//	b<tab>y"
//
// No reader can be right about both, so the writer has to avoid such bytes.

// A Guard is a writer that sits between a table export and its destination, and checks that import
// can read the table back. It signs TSV; see signature.go. It holds back the head of the table, which
// is the header and the rows from which import detects the dialect, and imports it as a test:
//
//   - If import finds the exported cells, at once or with flags that its error suggests, the guard
//     keeps the quoting. But a CSV table that has one column, or another separator than a comma,
//     gets quotes if they make the flags needless.
//   - Otherwise it writes the cells of CSV with more quoting, if that helps; see requoter.
//   - If not, it writes the table as in the first case. Unless a second round of suggested flags
//     finds the cells, Misreading reports the problem.
//
// A Guard buffers its input, so the caller must call Close.
type Guard struct {
	// These fields never change.
	w              io.Writer
	dialect        dialect
	isTSV, isSheet bool
	importOnce     ImportFunc

	// These fields track the progress through the table.
	phase    guardPhase
	held     []byte    // text that has not been written yet
	isProven bool      // a line of TSV has shown that backslashes are escapes
	requoter *requoter // used in the phase requoting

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

	// passing means that rows keep their quoting.
	passing

	// requoting means that all rows are written with more quoting.
	requoting
)

// headSize is the minimum size of the head in bytes, unless the table is smaller. It matches the
// first read of an import, from which the dialect is detected. Write also collects later rows into
// batches of this size.
const headSize = codec.ReadSize

// A Misreading describes an exported table that import would not read back as it is.
type Misreading struct {
	Flags    []string // the flags with which import does read it back; nil if there are none
	IsSilent bool     // import would store other cells, without an error or a warning
}

// An Outcome says how a table fares in an import. A greater outcome is worse.
type Outcome int

const (
	ReturnsAtOnce     Outcome = iota // import finds the exported cells
	returnsByHint                    // import refuses the table, but suggests flags that work
	returnsByTwoHints                // those flags meet a second refusal, whose flags work
	MisreadAloud                     // import warns, or refuses the table and suggests nothing that works
	MisreadSilently                  // import finds other cells, and does not warn
)

func (o Outcome) isMisread() bool { return o >= MisreadAloud }

// An ImportFunc imports text with the given flags, and compares the cells that the reader finds
// with want, which holds the header and then the rows. If the import is refused, it also returns
// the suggestions of the error. If byName is set, the import must tell the format from a file name.
// Otherwise the format is given as an option.
type ImportFunc func(text []byte, byName bool, flags []string, want [][]string) (Outcome, []codec.Suggestion)

// NewGuard returns a guard that writes a table of kind CSV or TSV to w. isSheet says that the table
// is CSV for spreadsheets, which has a byte order mark and may have format.SheetMark before a cell.
// separator is zero if the table has the usual separator of its kind.
func NewGuard(w io.Writer, k Kind, isSheet bool, separator byte, importOnce ImportFunc) *Guard {
	d := exportDialect(k)
	d.separator = cmp.Or(separator, d.separator)
	return &Guard{w: w, dialect: d, isTSV: k == TSV, isSheet: isSheet, importOnce: importOnce}
}

// Misreading describes how import would misread the table, or returns nil if the rows that were
// tested read back correctly. The result is final after Close.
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

	_, err := g.w.Write(g.process(g.held[:end]))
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
	text := slices.Concat(g.process(g.held[:end]), g.held[end:])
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
	// Step back one line at a time until the number of quotes is even.
	for quotes%2 == 1 {
		lineStart := bytes.LastIndexByte(text[:end-1], '\n') + 1
		quotes -= bytes.Count(text[lineStart:end], quoteMark)
		end = lineStart
	}
	return end
}

// process takes the next complete rows, and returns the text to write for them.
func (g *Guard) process(rows []byte) []byte {
	if len(rows) == 0 {
		return nil
	}
	if g.isTSV && !g.isProven && dependsOnTSVStyle(rows) {
		rows, g.isProven = g.proveEscapes(rows)
	}

	switch g.phase {
	case awaitingHead:
		rows, g.phase = g.processHead(rows)
	case requoting:
		rows = g.requoter.requote(rows)
	}
	return rows
}

// proveEscapes signs the first row that has more than plain escapes. A row such as C:\\temp already
// shows that backslashes are escapes, and stays as it is. In a table of one column, any escape needs
// a signature, because nothing else distinguishes the table from CSV.
func (g *Guard) proveEscapes(rows []byte) (_ []byte, isProven bool) {
	r := row{dialect: g.dialect}
	at := 0
	for line := range bytes.Lines(rows) {
		if dependsOnTSVStyle(line) {
			_, _, fault := r.split(line)
			hasColumns := len(r.fields) > 1
			if fault != nil || r.isSigned(line) || (hasColumns && r.provesDialect(line)) {
				return rows, true
			}
			if !hasColumns || !hasOnlyPlainEscapes(line) {
				return slices.Concat(rows[:at], signedLine(r.fields), rows[at+len(line):]), true
			}
		}
		at += len(line)
	}
	return rows, false
}

// processHead reads back the head of the table. It returns the text to write for it, and the phase
// for the remaining rows.
func (g *Guard) processHead(head []byte) (text []byte, next guardPhase) {
	want, hasEmptyRow := g.cellsOf(head)
	g.hasEmptyRow = hasEmptyRow
	hasRecords := len(want) > 1
	if !hasRecords {
		return head, passing
	}

	// First try the rows as they are.
	outcome := g.readBack(head, want)
	lacksCommas := len(want[0]) == 1 || g.dialect.separator != ','
	mayNeedQuotes := outcome == returnsByHint && lacksCommas && !g.isTSV
	if outcome <= returnsByHint && !mayNeedQuotes {
		return head, passing
	}

	// Then try CSV with more quoting.
	if !g.isTSV {
		header := bytes.Clone(g.headerOf(head))
		q := newRequoter(g.dialect, header, g.isSheet)
		requoted := slices.Concat(q.newHeader, q.requote(head[len(header):]))
		if quoted := g.readBack(requoted, want); quoted < outcome && !quoted.isMisread() {
			g.requoter = q
			return requoted, requoting
		}
	}

	if outcome.isMisread() {
		g.misreading = g.describeMisreading(head, want, outcome)
	}
	return head, passing
}

// readBack imports text twice, with its format given by an option and by a file name. It compares
// the cells with want, and returns the worse outcome.
func (g *Guard) readBack(text []byte, want [][]string) Outcome {
	return max(g.importLikeUser(text, false, want), g.importLikeUser(text, true, want))
}

// importLikeUser imports text. If it is refused, it tries the flags that the error suggests, and
// then adds the flags that the next error suggests. byName and want are as in ImportFunc.
func (g *Guard) importLikeUser(text []byte, byName bool, want [][]string) Outcome {
	outcome, hints := g.importOnce(text, byName, nil, want)
	for _, hint := range withoutConversions(hints) {
		second, nextHints := g.importOnce(text, byName, hint.Flags, want)
		if second == ReturnsAtOnce {
			return returnsByHint
		}

		for _, next := range withoutConversions(nextHints) {
			third, _ := g.importOnce(text, byName, slices.Concat(hint.Flags, next.Flags), want)
			if third == ReturnsAtOnce {
				outcome = returnsByTwoHints
			}
		}
	}
	return outcome
}

// withoutConversions returns the hints that need no other program.
func withoutConversions(hints []codec.Suggestion) []codec.Suggestion {
	return slices.DeleteFunc(hints, func(s codec.Suggestion) bool { return s.Convert != "" })
}

// describeMisreading returns the Misreading for a text that import has misread with the given
// outcome. It includes flags that spell out the dialect, if they make import find the cells in
// want.
func (g *Guard) describeMisreading(text []byte, want [][]string, outcome Outcome) *Misreading {
	separator := string(g.dialect.separator)
	if separator == "\t" {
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
