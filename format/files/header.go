package files

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"

	"kvsh/format"
)

// begin finds out how the table is written, and passes what is above its first record.
func (t *table) begin() error {
	if t.Format == Lines { // one column
		t.separator, t.isCertain = '\n', true
		t.Header, t.Key, t.Value = "no", "", ""
		name := "key"
		if t.Number {
			name, t.Value = "value", "value"
		}
		return t.setNames([]string{name})
	}
	line, ended, err := t.nextLine()
	if err != nil {
		return err
	}
	t.isListing = t.isListing && t.Format == TSV
	if !ended && len(line) > 0 && (bytes.HasPrefix([]byte(csvHeader), line) || bytes.HasPrefix([]byte(tsvHeader), line)) {
		return t.fail(len(line), "cut off: no line feed at the end")
	}
	line, _ = bytes.CutPrefix(line, []byte{format.SheetMark})
	t.isOurs = bytes.HasPrefix(line, []byte(csvHeader)) || bytes.HasPrefix(line, []byte(tsvHeader))
	if t.isListing {
		t.separator = '\t'
	} else if c := separatorLine(line); c != 0 {
		t.separator = c
		t.use(min(len(line)+1, len(t.window())))
	}
	if t.isOurs {
		t.isCertain, t.separator = true, line[len("key")]
		t.quotes = t.separator == ','
		t.slashes = !t.quotes
	} else if err := t.chooseDialect(); err != nil {
		return err
	}
	return t.findHeader()
}

// separatorLine returns the separator that a line like sep=; announces to Excel, or 0.
func separatorLine(line []byte) byte {
	if rest, ok := bytes.CutPrefix(bytes.Trim(line, "\r\""), []byte("sep=")); ok && len(rest) == 1 {
		return rest[0]
	}
	return 0
}

// drawn finds the line of ----+---- or |----|----| in the first lines of a table.
var drawn = pattern(`^(?:[^"\n]*\n){0,2}[ |+:-]*(?:--[ :]?[|+]|[|+][ :]?--)[ |+:-]*\r?\n`)

// chooseDialect takes how the table is written from the options, and finds out the rest.
func (t *table) chooseDialect() (err error) {
	if err := t.atLeast(sampleSize); err != nil {
		return err
	}
	if len(t.window()) == 0 {
		return t.fail(0, "the file is empty")
	}
	if drawn().Match(t.window()) {
		return t.fail(0, "this table is formatted for display; use psql --csv, mysql --batch or sqlite3 -csv for machine-readable output")
	}
	if t.Separator != "" {
		t.separator = t.Separator[0]
	}
	if t.separator == 0 {
		if err := t.chooseSeparator(); err != nil {
			return err
		}
	}
	if t.Quotes == "" {
		return t.chooseQuoting()
	}
	t.dialect, t.isCertain = t.dialect.with(t.Quotes), true
	return nil
}

// A leadingRow is one of the first non-blank rows of a table.
type leadingRow struct {
	at     int // in the window
	filled int // cells that hold something
	width  int // cells up to the last of those
}

// findHeader decides which row is the header, and consumes it and the lines above it. The header is the row that the
// option Header names, or else the first row with the names of the wanted columns.
func (t *table) findHeader() error {
	if line, err := strconv.ParseInt(t.Header, 10, 64); err == nil {
		if err := t.skipTo(line); err != nil {
			return err
		}
	}
	var rows []leadingRow
	most, isBelowGap := 0, false // most is the largest number of filled cells in a row so far
	for at := 0; len(rows) < sampleRows && (at < sampleSize || len(rows) == 0); {
		n, _, err := t.next(at)
		if err != nil && len(rows) == 0 {
			return err
		}
		if n == 0 { // the end, or a bad row, which is reported when its turn comes
			break
		}
		if !isBlank(t.fields) {
			r := measure(at, t.fields)
			// A title has fewer cells than the header. After a blank line, the second of two tables may be the wanted one.
			mayBeHeader := len(rows) == 0 || !t.isListing && (r.filled > most || isBelowGap && t.Key != "")
			if t.Header != "no" && (t.Header != "" || mayBeHeader && !t.Number && t.hasWantedNames(at)) {
				return t.takeHeader(at)
			}
			rows, most = append(rows, r), max(most, r.filled)
		}
		isBelowGap = isBlank(t.fields)
		at += n
	}
	switch {
	case len(rows) == 0:
		return t.fail(0, "the file is empty")
	case t.Header == "no":
		return t.withoutHeader(rows)
	}
	return t.guessHeader(rows, most)
}

func measure(at int, fields [][]byte) leadingRow {
	r := leadingRow{at: at}
	for i, field := range fields {
		if len(bytes.TrimSpace(field)) > 0 {
			r.filled++
			r.width = i + 1
		}
	}
	return r
}

// skipTo consumes the lines above the given one.
func (t *table) skipTo(line int64) error {
	for t.lineNumber() < line {
		text, ended, err := t.nextLine()
		if err != nil {
			return err
		}
		if !ended {
			return t.fail(0, fmt.Sprintf("--header %d: the file has fewer lines", line))
		}
		t.skipLines(len(text) + 1)
	}
	return nil
}

// skipLines consumes n bytes of lines above the header, and counts those that hold something.
func (t *table) skipLines(n int) {
	for line := range bytes.Lines(t.window()[:n]) {
		if len(bytes.Trim(line, " \r\n"+string(t.separator))) > 0 {
			t.Skipped[aboveHeader]++
		}
	}
	t.use(n)
}

// takeHeader consumes the header, which begins at a place of the window, and the lines above it.
func (t *table) takeHeader(at int) error {
	t.skipLines(at)
	n, ended, err := t.next(0)
	if err != nil {
		return err
	}
	isUnpadded := func(start int) bool { return start == n || t.window()[start] != ' ' }
	if len(t.starts) > 1 && !slices.ContainsFunc(t.starts[1:], isUnpadded) {
		t.blanks = true
		if n, ended, err = t.next(0); err != nil {
			return err
		}
	}
	if !ended && t.isOurs {
		return t.fail(n, "cut off: no line feed at the end")
	}
	t.header = bytes.Clone(trimRow(t.window()[:n]))
	t.headerCells = t.sortedCells(t.window()[:n])
	t.headerLine = t.lineNumber()
	if t.Skipped[aboveHeader] > 0 {
		t.headerFlags = t.withHeader()
	}
	if err := t.setNames(t.cellNames(0)); err != nil {
		return err
	}
	if !t.hasNames() {
		return t.missingColumn(t.headerFlags)
	}
	if t.isListing { // whose first key may be "key", with the value "value"
		const doubt = "the first line is treated as the header; if it is a record, as in the output of list -v, use --header no"
		switch {
		case t.isAsked || FormatOfName(t.Name) != Unknown:
			t.note(doubt)
		case t.eof && n == len(t.window()):
			return t.failLine("the only line may be a header or a record",
				Suggestion{Text: "if it is a record", Flags: []string{"--header", "no"}},
				Suggestion{Text: "if it is a header", Flags: []string{"--header", "1"}})
		default:
			t.warn(doubt)
		}
	}
	t.use(n)
	return nil
}

// withHeader returns the flags that make every row below the header a record.
func (t *table) withHeader() []string {
	return []string{"--header", strconv.FormatInt(t.headerLine, 10)}
}

// withoutHeader names the columns of a table that begins with a record.
func (t *table) withoutHeader(rows []leadingRow) error {
	t.headerFlags = []string{"--header", "no"}
	width := 2
	for _, r := range rows {
		width = max(width, r.width)
	}
	names := make([]string, width)
	if width == 2 && !t.namesFields() {
		names = []string{"key", "value"}
	}
	if err := t.setNames(names); err != nil {
		return err
	}
	if !t.hasNames() {
		return t.missingColumn(t.headerFlags)
	}
	return nil
}

// guessHeader handles a table in which no row has the wanted names. Its header, if it has one, is the first row with
// more than half as many cells as the fullest row; the rows above are titles. If that row looks like a record, the table
// has no header and so no titles either. A guess is acted on only for --number, and for two columns of records, where
// it loses nothing. Otherwise it decides the order of the ways in the error.
func (t *table) guessHeader(rows []leadingRow, most int) error {
	first := slices.IndexFunc(rows, func(r leadingRow) bool { return 2*r.filled > most || r.width >= most && r.filled == r.width-1 })
	at := rows[first].at
	isRecord := t.isListing || t.isRecord(at)
	hasTwoColumns := !slices.ContainsFunc(rows, func(r leadingRow) bool { return r.width > 2 })
	switch {
	case isRecord && hasTwoColumns && !t.namesFields():
		t.note("the first line is treated as a record; if it contains the column names, use --header 1")
		return t.withoutHeader(rows)
	case !isRecord && t.Number:
		return t.takeHeader(at)
	}

	if _, _, err := t.next(at); err != nil {
		return err
	}
	names := t.cellNames(at)
	for len(names) > max(rows[first].width, 2) { // spreadsheets leave empty cells at the end
		names = names[:len(names)-1]
	}
	t.use(at)
	line := strconv.FormatInt(t.lineNumber(), 10)
	if err := t.setNames(names); err != nil {
		return err
	}
	e := t.missingColumn(nil)
	if t.Number {
		e = t.failLine("this line looks like a record, not like a header", Suggestion{Text: "number the records", Flags: []string{"--number"}})
	}
	if first > 0 || isRecord {
		for i := range e.Suggestions {
			e.Suggestions[i].Text = "if line " + line + " is the header, " + e.Suggestions[i].Text
			e.Suggestions[i].Flags = append([]string{"--header", line}, e.Suggestions[i].Flags...)
		}
	}
	noHeader := Suggestion{Text: "if the table has no header", Flags: []string{"--header", "no"}}
	switch {
	case isRecord:
		e.Suggestions = append([]Suggestion{noHeader}, e.Suggestions...)
	case first == len(rows)-1, !slices.ContainsFunc(names, isLikelyKey) && t.Key == "":
		e.Suggestions = append(e.Suggestions, noHeader)
	}
	return e
}

// trimRow returns the text of a row without its line end, and without the byte order mark of a file that began with it.
func trimRow(text []byte) []byte {
	return bytes.TrimRight(bytes.TrimPrefix(text, []byte(byteOrderMark)), "\r\n")
}

// sortedCells returns the cells of the row just split from text as they are written, sorted.
func (t *table) sortedCells(text []byte) []string {
	cells := make([]string, len(t.fields))
	for i := range cells {
		cells[i] = string(trimRow(t.written(text, i)))
	}
	slices.Sort(cells)
	return cells
}

// isShuffledHeader reports whether the row just split from text has the cells of the header in another order. If it
// begins a second table, the rows below it would go into the wrong columns.
func (t *table) isShuffledHeader(text []byte) bool {
	_, isName := slices.BinarySearch(t.headerCells, string(trimRow(t.written(text, 0))))
	return isName && slices.Equal(t.sortedCells(text), t.headerCells)
}

// isRecord reports whether the row at a place of the window is a record and not a header. Each column has a vote. It
// is for a record if the cell is a number, or has digits or signs in the same pattern as a cell below. It is for a
// header if the cell is a text above numbers. A year above other numbers is a name, as in statistics. Without votes, two
// columns of TSV are records, unless the first is called id or the like.
func (t *table) isRecord(at int) bool {
	r := row{dialect: t.dialect}
	var shapes [][]string // of the filled cells of each column; the first belongs to the row in question
	firstCell := ""
	for rows, text := 0, t.window()[at:]; len(text) > 0 && rows < sampleRows; rows++ {
		n, _, fault := r.split(text)
		if fault != "" {
			break
		}
		if rows == 0 {
			shapes, firstCell = make([][]string, len(r.fields)), string(r.fields[0])
		}
		for i := range min(len(shapes), len(r.fields)) {
			if s := shape(bytes.TrimSpace(r.fields[i])); s != "" || rows == 0 {
				shapes[i] = append(shapes[i], s)
			}
		}
		text = text[n:]
	}
	forRecord, forHeader := 0, 0
	for _, column := range shapes {
		top, below := column[0], column[1:]
		hasText := slices.ContainsFunc(below, func(s string) bool { return s != "0" && s != aYear })
		isEnough := len(below) > 1 || len(below) == 1 && len(shapes) > 2 // two settings may well be a text and a number
		switch {
		case top == "0", top == aYear && !hasText && !slices.Contains(below, "0"), top != aYear && !isWord(top) && slices.Contains(below, top):
			forRecord++
		case top != "" && isEnough && !hasText:
			forHeader++
		}
	}
	if forRecord+forHeader == 0 {
		return len(shapes) == 2 && t.separator == '\t' && !t.namesFields() && !isLikelyKey(firstCell)
	}
	return forRecord >= forHeader
}
