package tables

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"kvsh/format/files/internal/codec"
)

// Two kinds of table have rows that seem wider than their header: a TSV file of one column with commas in its cells, and a
// table of R, whose header has no cell above the row names. The reader guesses neither, but its errors suggest both.

// suggestTab adds --separator tab to an error about a TSV file in which detection has not settled on the tab. A table of one
// column has no tab to detect. The suggestion comes first if the header seems to have one column.
func (t *Reader) suggestTab(e *codec.InputError, hasOneColumn bool) *codec.InputError {
	if !t.overlooksTab() {
		return e
	}
	tab := codec.Suggestion{Text: "if only tabs separate the fields", Flags: []string{"--separator", "tab"}}
	if hasOneColumn {
		e.Suggestions = slices.Insert(e.Suggestions, 0, tab)
		return e
	}
	return codec.Suggest(e, tab)
}

// suggestOneColumn adds a suggestion to an error about a table whose title may be the header of its
// only column. It comes second, so that the limit on suggestions does not hide it.
func (t *Reader) suggestOneColumn(e *codec.InputError) {
	if t.mayBeOneColumn && !t.overlooksTab() {
		e.Suggestions = slices.Insert(e.Suggestions, min(1, len(e.Suggestions)), oneColumnSuggestion())
	}
}

func oneColumnSuggestion() codec.Suggestion {
	return codec.Suggestion{Text: "if the table has one column", Flags: []string{"--separator", ","}}
}

// overlooksTab reports whether the input is a TSV file, but detection has not chosen the tab as its separator.
func (t *Reader) overlooksTab() bool {
	return t.Kind == TSV && t.Opt.Separator == "" && t.separator != '\t'
}

// isHeaderOneShort reports whether the window starts with a header, and every other row of the sample has one more cell.
// R's read.table takes the first column of such a table for row names. A single long row is more likely to have a stray separator.
func (t *Reader) isHeaderOneShort() bool {
	header := row{dialect: t.dialect}
	header.split(t.In.Window())
	s := t.sampleWith(t.dialect)
	return s.width == len(header.fields)+1 && s.regularRows == s.rows-1 && s.regularRows > 1
}

// rowNamesSuggestion returns a conversion that gives the header an empty first cell, as R's write.csv does.
func (t *Reader) rowNamesSuggestion() codec.Suggestion {
	cell, headerLine := string(t.separator), t.header.line
	if bytes.HasPrefix(t.header.text, quoteMark) { // A quoted first name is what shows that a TSV file has Excel quotes.
		cell = `""` + cell
	}
	edit := func(text []byte) []byte {
		at := 0
		for range headerLine - 1 {
			at += bytes.IndexByte(text[at:], '\n') + 1
		}
		return slices.Concat(text[:at], []byte(cell), text[at:])
	}
	// Octal escapes protect the separator from the shell, and from the formatting of Convert.
	literal := strings.NewReplacer("'", `\047`, "%", `\045`).Replace(strconv.Quote(cell))
	return codec.WithEdit(codec.Suggestion{
		Text:    "if the first column has no name, as in R's tables (if it is the last, use --ragged)",
		Convert: fmt.Sprintf("awk 'NR == %d { $0 = %s $0 } 1' %%s", headerLine, literal),
		Flags:   t.explicitHeaderFlags(),
	}, edit)
}
