package tables

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// If no row of a table names the required columns, the reader guesses. The candidate for the header
// is normally the first row with more than half as many filled cells as the fullest row, and the
// rows above it are titles:
//
//	Sales in 2026   1 of 3 cells: a title
//	id,name,price   3 of 3 cells: the candidate
//	1,tea,2
//
// judgeRow, in shape.go, then compares the candidate with the rows below it. If the candidate looks
// like a record, the table is normally taken to have neither a header nor titles.

// A candidate is the leading row that is most likely to be the header.
type candidate struct {
	leadingRow
	isBelowTitle bool // other rows precede it
	isLast       bool // no leading row follows it
	verdict      rowVerdict
}

// A possibleHeader describes a candidate that was kept as a record, so that messages can mention
// it.
type possibleHeader struct {
	names          []string // its cells, if they are common column names
	lineBelowTitle int64    // its line number if other rows precede it, and otherwise noLine
}

// guessHeader handles a table in which the search has found no header. The guess is applied in two
// cases: with --number if the candidate looks like a header, and when the table is two columns of
// records. Otherwise it only shapes the suggestions in the error. With --number, a wrong guess
// turns a record into the column names.
func (t *Reader) guessHeader(search *headerSearch) error {
	c := t.findCandidate(search)
	mayBePairs := search.maxWidth <= 2 && !t.Opt.SelectsFields()
	switch {
	case c.verdict == likelyRecord && mayBePairs:
		return t.assumePairs(c)
	case c.verdict != likelyRecord && t.Opt.Number:
		if t.mayBeRowOfOneColumn(c, search) {
			return t.oneColumnError(c)
		}
		t.found.IsHeaderUnproven = c.verdict != obviousHeader
		return t.readHeader(c.at, nameByCells)
	}
	return t.refuseCandidate(c, search)
}

// mayBeRowOfOneColumn reports whether the candidate and the titles above it may be the rows of a
// table with one column, in which the separator is only text:
//
//	city          the header, or a title
//	Paris         a row, or a title
//	Rome, Italy   a row, or the header
//	Oslo
//
// That is so if most rows below the candidate have one cell. It is also so if the table is valid CSV
// of one column, unless figures below the candidate confirm it as the header. A cell such as id
// always confirms it.
func (t *Reader) mayBeRowOfOneColumn(c candidate, search *headerSearch) bool {
	if !c.isBelowTitle || slices.ContainsFunc(t.trimmedCellsAt(c.at), codec.IsIDName) {
		return false
	}

	if t.mayBeOneColumn && c.verdict != obviousHeader {
		return true
	}

	var below, single int
	for _, r := range search.rows {
		switch {
		case r.at < c.at && r.width > 1:
			return false
		case r.at > c.at:
			below++
			if r.width == 1 {
				single++
			}
		}
	}
	return 2*single > below
}

// oneColumnError refuses a table for which mayBeRowOfOneColumn holds.
func (t *Reader) oneColumnError(c candidate) error {
	t.In.Consume(c.at)
	line := strconv.FormatInt(t.In.LineNumber(), 10)
	return t.In.LineError("this line may be the header, or a row in a table of one column",
		codec.Suggestion{Text: "if it is the header", Flags: []string{"--header", line}},
		t.oneColumnSuggestion())
}

// findCandidate picks the candidate among the rows that the search has passed over, and judges it.
// The fullest row always qualifies, so there is a candidate.
func (t *Reader) findCandidate(search *headerSearch) candidate {
	i := slices.IndexFunc(search.rows, func(r leadingRow) bool {
		isMostlyFilled := r.filled == search.maxFilled || 2*r.filled > search.maxFilled
		// A header of full width may have one empty cell, such as the cell above a column of row
		// names.
		lacksOneName := r.width >= search.maxFilled && r.filled == r.width-1
		return isMostlyFilled || lacksOneName
	})

	c := candidate{leadingRow: search.rows[i], isBelowTitle: i > 0, isLast: i == len(search.rows)-1}
	// A listing, which is the output of list -v, has no header.
	if t.IsListing && !t.startsWithTitles() {
		c.verdict = likelyRecord
	} else {
		c.verdict = t.judgeRow(c.at)
	}
	return c
}

// startsWithTitles reports whether a file that is named as a table is in the order of a listing only
// because capitals sort first: both cells of its first row begin with one, and the next key does not.
func (t *Reader) startsWithTitles() bool {
	return t.IsNamedTable && !t.Opt.IsQueried && titlesAboveKeys().Match(t.sampleText())
}

var titlesAboveKeys = codec.LazyRegexp(`^\p{Lu}\p{Ll}[^\t\n]*\t\p{Lu}[^\t\n]*\n\p{Ll}`)

// assumePairs takes the two columns of the table for keys and values. Every row is then a record,
// unless the first is a well-known header.
func (t *Reader) assumePairs(c candidate) error {
	cells := t.trimmedCellsAt(c.at)
	// Offer the cells to the caller as possible column names, unless a number shows that the row is
	// a record.
	if !slices.ContainsFunc(cells, isNumber) {
		t.Report.PossibleColumns = cells
	}

	// Two common column names above further rows may be a header. Skip the row only if it is a
	// well-known header. Otherwise keep it as a record, and let the report mention the doubt.
	if !c.isLast && areTwoCommonNames(cells) {
		if !c.isBelowTitle && format.IsPairHeader(cells[0], cells[1]) {
			return t.readHeader(c.at, nameAsPair)
		}
		t.possibleHeader.names = slices.Clone(cells)
	}
	if c.isBelowTitle {
		linesAbove := bytes.Count(t.In.Window()[:c.at], codec.LineFeed)
		t.possibleHeader.lineBelowTitle = t.In.LineNumber() + int64(linesAbove)
	}
	return t.useDefaultNames(2)
}

// trimmedCellsAt returns the cells of the row at offset at in the window, without surrounding
// spaces.
func (t *Reader) trimmedCellsAt(at int) (cells []string) {
	r := row{dialect: t.dialect}
	r.split(t.In.Window()[at:])
	for _, field := range r.fields {
		cells = append(cells, string(bytes.TrimSpace(field)))
	}
	return cells
}

// refuseCandidate ends the import with an error that points at the candidate, and suggests how to
// read the table with or without it as the header.
func (t *Reader) refuseCandidate(c candidate, search *headerSearch) error {
	if _, _, err := t.splitAt(c.at); err != nil {
		return err
	}
	names := t.cellNames(c.at)
	// Drop the empty cells that spreadsheets leave at the end of a row.
	width := max(c.width, 2)
	if len(names) > width {
		names = names[:width]
	}
	names = withoutColumn(names, titledBaseColumn(t.fields))

	// Treat the candidate as the header, so that the error has its line number and lists its cells.
	t.In.Consume(c.at)
	if err := t.setColumns(names...); err != nil {
		return err
	}

	e := t.missingColumnError()
	if t.Opt.Number {
		e = t.In.LineError("this line looks like a record, not like a header", codec.NumberSuggestion())
	}
	if c.isLast && t.Opt.IsFeed {
		// As a header, the line would leave no records, so --delete would delete every key.
		e.Suggestions = nil
	}
	t.suggestHeader(e, c, names, search.maxWidth)
	if c.isBelowTitle {
		t.suggestOneColumn(e)
	}
	startsWithOneColumn := search.rows[0].width == 1 && search.maxFilled > 1
	return t.suggestTab(e, startsWithOneColumn)
}

// suggestHeader adjusts the suggestions of e to the doubts about the candidate, which is at the
// start of the window and has the cells in names. If the candidate is below a title or looks like a
// record, each suggestion gets --header LINE. If the candidate may be a record, --header no is
// suggested too, and comes first if that is the likelier reading. width is the table's width.
func (t *Reader) suggestHeader(e *codec.InputError, c candidate, names []string, width int) {
	if c.isBelowTitle || c.verdict == likelyRecord {
		line := strconv.FormatInt(t.In.LineNumber(), 10)
		for i := range e.Suggestions {
			s := &e.Suggestions[i]
			s.Text = "if line " + line + " is the header, " + s.Text
			s.Flags = append([]string{"--header", line}, s.Flags...)
		}
	}

	hasSignOfHeader := c.verdict == obviousHeader || slices.ContainsFunc(names, codec.IsIDName) || t.Opt.Key != ""
	switch {
	case c.verdict == likelyRecord:
		e.Suggestions = slices.Insert(e.Suggestions, 0, t.noHeaderSuggestions(width)...)
	case c.isLast || !hasSignOfHeader:
		e.Suggestions = append(e.Suggestions, t.noHeaderSuggestions(width)[0])
	}
}

// noHeaderSuggestions suggests --header no for a table of the given width. Unless the options then
// find a key, it adds --number or the first column. It returns at least one suggestion.
func (t *Reader) noHeaderSuggestions(width int) []codec.Suggestion {
	const text = "if the table has no header"
	isPairs := width == 2 && !t.Opt.SelectsFields()
	namesNumberedColumn := strings.HasPrefix(t.Opt.Key, "column")
	if isPairs || namesNumberedColumn || t.Opt.Number {
		return []codec.Suggestion{{Text: text, Flags: []string{"--header", "no"}}}
	}

	suggestions := []codec.Suggestion{
		{Text: text + ", and number the records", Flags: []string{"--header", "no", "--number"}},
	}
	// With --secret, the first column may hold the secrets, and keys are not encrypted.
	if t.Opt.Secret || t.Opt.MayBeErrorText() {
		return suggestions
	}
	return append(suggestions, codec.Suggestion{
		Text:  text + ", and name the field that is the key",
		Flags: []string{"--header", "no", "--key", numberedColumn(0)},
	})
}

// columnWords are the last words of common column names.
const columnWords = `id key value type kind code title label text description setting status state
	count number total amount price size length date time year age email mail phone url link address
	city country capital region language word term definition meaning translation category group tag
	user host port version variable parameter option property column field path file note comment
	author`

// areTwoCommonNames reports whether a row consists of two common column names. Such a row can still
// be a setting, as db_user=user is.
func areTwoCommonNames(cells []string) bool {
	return len(cells) == 2 && isCommonName(cells[0]) && isCommonName(cells[1])
}

func isCommonName(cell string) bool {
	if len(cell) > maxShapedSize || !shapeOf([]byte(cell)).isWords() {
		return false
	}
	name := strings.ToLower(cell)
	lastWord := name[strings.LastIndexAny(name, "_ ")+1:]
	return strings.HasSuffix(lastWord, "name") || slices.Contains(strings.Fields(columnWords), lastWord)
}
