package files

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"kvsh/format"
)

// A table is CSV, TSV or a relative. Its header says which column is which:
//
//	key,value,expires
//	a,"1, 2",
//	b,2,2026-12-01T00:00:00.000Z
//
// In TSV, \t \n \r \\ and \0 are escapes, and \xHH stands for other bytes that do not print. In a file of
// ours the columns are key, value, expires and cf, and key_b64 and value_b64 for bytes that other
// programs would change. Its lines end in a line feed, so a cut inside a line shows. A cut between two
// lines does not: use jsonl where that matters.
const (
	csvHeader = "key,value,expires"
	tsvHeader = "key\tvalue\texpires"
)

type table struct {
	*Importer
	row
	columns
	isOurs    bool  // the file has an export's header
	isSheet   bool  // a mark before a text is no part of it
	isCertain bool  // it is known what quotes and backslashes mean
	looked    int64 // up to here in the file, isPlain says whether text is UTF-8 and needs no such knowledge
	isPlain   bool

	header      []byte // as it is written, without its line end; nil: the table has none
	headerLine  int64
	headerCells []string // its fields as they are written, sorted
	headerFlags []string // the flags that select this header, if it is not the first row

	lastLabel  []byte // the start of the first cell of the last record
	isBelowGap bool   // a blank row came after a record
	gapLine    int64  // of the first record below such a row, or 0
	shortRows  int64  // rows with fewer fields than the header
	emptyRows  int64  // rows of separators alone
	longRows   int64  // rows with more fields than the header
	brokenRows int64  // rows of several lines, in a file whose lines end in CR
	noValues   int64  // fields that said \N and became an empty value
	padded     int64  // keys that begin or end in a blank

	decodedKey, decodedValue []byte
	keyParts                 [][]byte
}

// Reasons to leave out a row.
const (
	aboveHeader    = "lines above the header"
	repeatedHeader = "repeated headers"
	codeFence      = "code fence lines"
	emptyCommit    = "transactions without changes"
)

func (t *table) read() error {
	if t.Format == TSV && t.eof && len(t.window()) == 0 {
		return nil // of no keys, kvsh prints nothing
	}
	t.otherKeys = t.rekey
	if err := t.begin(); err != nil {
		return err
	}
	for {
		n, ended, err := t.next(0)
		switch {
		case err != nil:
			return err
		case n == 0:
			t.end()
			return nil
		case !ended && t.isOurs:
			return t.fail(n, "cut off: no line feed at the end")
		}
		if t.offset+int64(n) > t.looked { // one look serves all the rows in the window
			t.looked = t.offset + int64(len(t.window()))
			t.isPlain = utf8.Valid(t.window()) && (t.isCertain || !t.hasEvidence(t.window()))
		}
		if !t.isPlain && !t.isCertain && t.hasEvidence(t.window()[:n]) {
			if err := t.atLeast(sampleSize); err != nil {
				return err
			}
			if err := t.chooseQuoting(); err != nil {
				return err
			}
			continue // the row may be split in another way
		}
		if !t.isPlain && !utf8.Valid(t.window()[:n]) && t.Encoding != "bytes" {
			return t.notUTF8()
		}
		if err := t.take(t.window()[:n]); err != nil {
			return err
		}
		t.use(n)
	}
}

// take accounts for the row just split from text.
func (t *table) take(text []byte) error {
	switch {
	case isBlank(t.fields):
		if len(t.fields) > 1 {
			t.emptyRows++
		}
		t.isBelowGap = t.began
		return nil
	case len(t.fields) == 1 && bytes.HasPrefix(text, []byte("```")):
		t.Skipped[codeFence]++
		return nil
	case t.Header != "" || t.header == nil || len(text) > len(t.header)+len(byteOrderMark+"\r\n"):
	case bytes.Equal(trimRow(text), t.header):
		t.Skipped[repeatedHeader]++
		return nil
	case len(trimRow(text)) == len(t.header) && t.isShuffledHeader(text):
		return t.failLine("this line has the column names in a different order; import each table separately",
			Suggestion{Text: "if it is a record", Flags: t.withHeader()})
	}
	if t.isBelowGap && t.gapLine == 0 && t.Format != Lines {
		t.gapLine = t.lineNumber()
	}
	if t.endsInCR && bytes.Contains(trimRow(text), lineFeed) {
		t.brokenRows++
	}
	t.lastLabel = append(t.lastLabel[:0], t.fields[0][:min(len(t.fields[0]), 32)]...)
	return t.record()
}

// end says what was assumed.
func (t *table) end() {
	if t.header != nil && !t.began && t.namesFields() && t.Header == "" {
		t.warn("the only row was treated as the header; if it is a record, use --header no")
	}
	if len(t.renamed) > 0 {
		t.note("renamed fields with duplicate names: " + strings.Join(t.renamed, ", "))
	}
	if t.gapLine > 0 {
		t.note(fmt.Sprintf("line %d is below a blank line; it is stored as a record, like any total or note", t.gapLine))
	}
	if t.header != nil && !t.isOurs && isTotal(t.lastLabel) {
		t.note("the last row, " + format.QuoteStart(t.lastLabel) + ", may be a total; it is stored as a record")
	}
	t.count("rows with fewer fields than the header", t.shortRows)
	t.count("rows whose cells are all empty, left out", t.emptyRows)
	t.count("rows with more fields than the header", t.longRows)
	t.count("rows with a line break in a cell, where CR is stored as LF", t.brokenRows)
	if t.Format == Lines {
		t.count("lines with leading or trailing whitespace, which was trimmed", t.padded)
	} else {
		t.count("keys with leading or trailing whitespace", t.padded)
	}
	t.count(`empty values that were \N`, t.noValues)
}

// isTotal reports whether a label has a word for a sum.
func isTotal(label []byte) bool {
	totals := strings.Fields(`total totale totaal sum summe somme gesamt razem celkem összesen yhteensä итого всего toplam 合计 合計 总计 합계`)
	words := strings.FieldsFunc(strings.ToLower(string(label)), func(r rune) bool { return !unicode.IsLetter(r) })
	return slices.ContainsFunc(words, func(word string) bool { return slices.Contains(totals, word) })
}

// next splits the row at a place of the window. It returns its length with its line end, and whether it
// has one. The length is 0 at the end of the file.
func (t *table) next(at int) (n int, ended bool, err error) {
	for {
		n, ended, fault := t.split(t.window()[at:])
		switch {
		case fault != "" && (ended || t.eof):
			return 0, false, t.badQuotes(at+n, fault)
		case fault == "" && (ended || t.eof):
			return n, ended, nil
		}
		if err := t.more(); err != nil {
			return 0, false, err
		}
	}
}

// badQuotes is the error of a row that cannot be split. It shows the ways to write fields in which the
// row is like the others.
func (t *table) badQuotes(at int, fault string) error {
	e := t.fail(at, fault)
	for _, name := range []string{"both", "none", "backslash"} {
		r := row{dialect: t.dialect.with(name)}
		if _, _, fault := r.split(t.window()); fault == "" && (len(r.fields) == len(t.names) || t.names == nil) && t.Quotes == "" {
			return e.or(r.suggestion())
		}
	}
	return e
}

// notUTF8 is the error of text in the encoding of an old program, which only a person can know.
func (m *Importer) notUTF8() error {
	return m.failLine("text that is not UTF-8",
		Suggestion{Text: "if Windows saved it in Western Europe or America (iconv converts other encodings)", Flags: []string{"--encoding", "windows-1252"}},
		Suggestion{Text: "to keep the bytes as they are", Flags: []string{"--encoding", "bytes"}})
}

// record takes the row just split.
func (t *table) record() error {
	if t.header != nil && len(t.fields) < len(t.headerCells) {
		t.shortRows++
	} else if t.header != nil && slices.ContainsFunc(t.fields[len(t.headerCells):], func(b []byte) bool { return len(b) > 0 }) {
		t.longRows++
	}
	if len(t.fields) != len(t.names) {
		if err := t.fitRow(); err != nil {
			return err
		}
	}
	if t.isSheet {
		for i := range t.fields {
			t.fields[i] = bytes.TrimPrefix(t.fields[i], []byte{format.SheetMark})
		}
	}
	var r Record
	var fault string
	if r.Key, fault = pick(t.fields, t.key, t.keyBase64, &t.decodedKey); fault != "" {
		return t.fail(t.starts[t.keyBase64], fault)
	}
	if r.Value, fault = pick(t.fields, t.value, t.valueBase64, &t.decodedValue); fault != "" {
		return t.fail(t.starts[t.valueBase64], fault)
	}
	if !t.makesObjects() {
		for _, i := range t.extra {
			if len(t.fields[i]) > 0 {
				t.others[t.names[i]]++
			}
		}
	}
	if t.namesFields() {
		return t.anyRecord(&r)
	}
	if t.cf >= 0 {
		r.Family = t.familyOf(t.fields[t.cf])
	}
	if t.expires >= 0 && len(t.fields[t.expires]) > 0 {
		if r.Expires, fault = parseExpiry(strings.ToLower(t.names[t.expires]), t.fields[t.expires]); fault != "" {
			return t.fail(t.starts[t.expires], fault)
		}
	}
	if t.op >= 0 {
		return t.change(&r)
	}
	return t.putRow(&r)
}

// fitRow gives the row just split as many fields as there are columns, or refuses it.
func (t *table) fitRow() error {
	width := len(t.fields)
	for width > len(t.names) && len(t.fields[width-1]) == 0 {
		width--
	}
	reason := func() string { return fmt.Sprintf("%d fields, the header has %d", len(t.fields), len(t.names)) }
	last := max(t.key, t.value, t.keyBase64, t.valueBase64)
	switch {
	case width <= last:
		return t.rowError(reason() + ": " + format.QuoteStart([]byte(t.names[last])) + " is missing")
	case width <= len(t.names):
	case t.Ragged || t.header == nil && t.makesObjects():
		for len(t.names) < width {
			t.addUnnamed()
		}
	default:
		e := t.failLine(reason())
		if len(t.names) == 1 && t.separator != ',' {
			e.or(Suggestion{Text: "if the table has one column", Flags: []string{"--separator", ","}})
		}
		way := Suggestion{Text: "to keep the extra fields", Flags: []string{"--ragged"}}
		if t.makesObjects() {
			return e.or(way)
		}
		for _, key := range t.keySuggestions(t.names, "key") {
			key.Text, key.Flags = way.Text+", and "+key.Text, slices.Concat(way.Flags, t.headerFlags, key.Flags)
			e.or(key)
		}
		return e
	}
	for len(t.fields) < len(t.names) { // spreadsheets leave out empty fields at the end
		t.fields, t.starts = append(t.fields, []byte{}), append(t.starts, t.starts[0])
	}
	t.fields = t.fields[:len(t.names)]
	return nil
}

// change takes a row that log has printed.
func (t *table) change(r *Record) error {
	op := string(t.fields[t.op])
	rev, err := strconv.ParseUint(string(t.fields[t.rev]), 10, 64)
	switch {
	case err != nil || op != "" && op != "set" && op != "del":
		return t.rowError("expected a revision, and set or del, as log prints them")
	case op == "":
		t.Skipped[emptyCommit]++
		return nil
	}
	r.Delete = op == "del"
	return t.putChange(0, *r, rev)
}

// putRow hands over the record of the row just split.
func (t *table) putRow(r *Record) error {
	if len(r.Key) == 0 {
		return t.rowError("empty key")
	}
	if r.Value == nil && t.value >= 0 {
		t.noValues++
	}
	if !t.isOurs && (r.Key[0] <= ' ' || r.Key[len(r.Key)-1] <= ' ') {
		t.padded++
		if t.Format == Lines {
			r.Key = bytes.TrimSpace(r.Key)
		}
	}
	return t.put(t.starts[max(t.key, 0)], *r)
}

// rowError is the error of a row that makes no record with these options. It proposes other keys.
func (t *table) rowError(reason string) *InputError {
	if t.isOurs {
		return t.failLine(reason)
	}
	return t.failLine(reason, t.rekey()...)
}

// rekey returns the ways to import the table with another key.
func (t *table) rekey() []Suggestion {
	names := t.names
	if t.Format == Lines {
		names = nil
	}
	ways := t.keySuggestions(names, t.keyName())
	for i := range ways {
		ways[i].Flags = slices.Concat(t.headerFlags, ways[i].Flags)
	}
	return ways
}

// pick returns the bytes in a column, or those in its base64 twin.
func pick(fields [][]byte, plain, coded int, decoded *[]byte) (b []byte, fault string) {
	if plain >= 0 {
		b = fields[plain]
	}
	if coded < 0 || len(fields[coded]) == 0 {
		return b, ""
	}
	var err error
	if *decoded, err = base64.StdEncoding.AppendDecode((*decoded)[:0], fields[coded]); err != nil || len(b) > 0 {
		return nil, "bad base64, or the column without _b64 is filled too"
	}
	return *decoded, ""
}

// anyRecord completes a record whose fields are named by the options. r has the cells of Key and Value, if these are
// single columns.
func (t *table) anyRecord(r *Record) (err error) {
	switch {
	case t.Number:
		if r.Key, err = t.nextNumber(); err != nil {
			return err
		}
	case t.keys != nil:
		t.keyParts = t.keyParts[:0]
		for _, i := range t.keys {
			t.keyParts = append(t.keyParts, t.fields[i])
		}
		t.keyBuffer = JoinKey(t.keyBuffer[:0], t.keyParts)
		r.Key = t.keyBuffer
	}
	if t.value >= 0 {
		return t.putRow(r)
	}
	width := len(t.fields) // without the separators that pad a row; other empty cells keep the later ones in place
	for width > 0 && t.unnamed[width-1] && len(t.fields[width-1]) == 0 {
		width--
	}
	b := append(t.decodedValue[:0], '{')
	for i, field := range t.fields[:width] {
		if i == t.key || i == t.keyBase64 {
			continue
		}
		if !utf8.Valid(field) {
			return t.notUTF8()
		}
		if b = appendName(b, t.names[i]); field == nil {
			b = append(b, "null"...)
		} else {
			b = format.AppendJSON(b, field)
		}
	}
	t.decodedValue = append(b, '}')
	r.Value = t.decodedValue
	return t.putRow(r)
}
