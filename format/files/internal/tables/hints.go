package tables

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"kvsh/format/files/internal/codec"
)

// Two kinds of table have rows that seem wider than their header. One is a table of a single column
// whose cells contain a separator, such as a TSV file with commas in its cells. The other is a
// table written by R, whose header has no cell above the row names:
//
//	name,age
//	r1,Ann,30
//	r2,Bob,31
//
// The reader guesses neither. This file adds suggestions for both to its errors.

// suggestTab adds --separator tab to an error about a TSV file for which detection has not chosen
// the tab, as happens if the file has one column and so contains no tab. It returns e. The
// suggestion comes first if hasOneColumn says that the header seems to have one column.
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

// suggestOneColumn adds oneColumnSuggestion to an error if the line that was taken for a title may
// be the header of the table's only column. It is inserted second, because an error shows only its
// first few suggestions.
func (t *Reader) suggestOneColumn(e *codec.InputError) {
	if t.mayBeOneColumn && !t.overlooksTab() {
		e.Suggestions = slices.Insert(e.Suggestions, min(1, len(e.Suggestions)), t.oneColumnSuggestion())
	}
}

// oneColumnSuggestion suggests a separator that leaves the rows whole: the comma, or the tab if the
// file is TSV or its rows were split at commas.
func (t *Reader) oneColumnSuggestion() codec.Suggestion {
	separator := ","
	if t.Kind == TSV || t.separator == ',' {
		separator = "tab"
	}
	return codec.Suggestion{Text: "if the table has one column", Flags: []string{"--separator", separator}}
}

// overlooksTab reports whether the input is a TSV file, but detection has not chosen the tab as its separator.
func (t *Reader) overlooksTab() bool {
	return t.Kind == TSV && t.Opt.Separator == "" && t.separator != '\t'
}

// isHeaderOneShort reports whether the window (the buffered input) starts with a header, and every
// other row of the sample has one more cell. R's read.table takes the first column of such a table
// for row names. There must be at least two such rows, because a single long row is more likely to
// have a stray separator.
func (t *Reader) isHeaderOneShort() bool {
	header := row{dialect: t.dialect}
	header.split(t.In.Window())
	s := t.sampleWith(t.dialect)
	return s.width == len(header.fields)+1 && s.regularRows == s.rows-1 && s.regularRows > 1
}

// rowNamesSuggestion returns a conversion that gives the header an empty first cell, as R's write.csv does.
func (t *Reader) rowNamesSuggestion() codec.Suggestion {
	cell, headerLine := string(t.separator), t.header.line
	// If the header is quoted, quote the new cell too. A quoted first name is the sign by which the
	// reader recognizes Excel quotes in a TSV file.
	if bytes.HasPrefix(t.header.text, quoteMark) {
		cell = `""` + cell
	}

	// Write ' and % as octal escapes. The first would end the shell's quoting, and the second is
	// special in Convert, which is a format string.
	literal := strings.NewReplacer("'", `\047`, "%", `\045`).Replace(strconv.Quote(cell))
	s := codec.Suggestion{
		Text:    "if the first column has no name, as in R's tables (if it is the last, use --ragged)",
		Convert: fmt.Sprintf("awk 'NR == %d { $0 = %s $0 } 1' %%s", headerLine, literal),
		Flags:   t.explicitHeaderFlags(),
	}

	// An import of keys and values would leave out the new column.
	switch {
	case t.Opt.SelectsFields():
	case slices.Contains(t.header.names, "key"):
		s.Flags = append(s.Flags, "--key", "key")
	default:
		s.Flags = append(s.Flags, "--number")
	}
	return s
}
