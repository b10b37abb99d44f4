package tables

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// This file builds the errors about the current row of a Reader. Most of them suggest flags for
// the next run.

const faultNoNewline = "cut off: no line feed at the end"

// rowError returns the error for a row that cannot become a record with the current options. It
// suggests other keys, unless the table is a kvsh export.
func (t *Reader) rowError(reason string) *codec.InputError {
	if t.isExport {
		return t.In.LineError(reason)
	}
	// The row may be a title, if it lies above a row that could be the header.
	if t.In.LineNumber() < t.possibleHeader.lineBelowTitle {
		line := strconv.FormatInt(t.possibleHeader.lineBelowTitle, 10)
		skipTitle := codec.Suggestion{Text: "if line " + line + " is the header", Flags: []string{"--header", line}}
		e := t.In.LineError(reason, skipTitle)
		t.suggestOneColumn(e)
		return codec.Suggest(e, t.otherKeySuggestions()...)
	}
	return t.In.LineError(reason, t.otherKeySuggestions()...)
}

// otherKeySuggestions returns suggestions for importing the table with a different key.
func (t *Reader) otherKeySuggestions() []codec.Suggestion {
	names := t.cols.names
	if t.Kind == Lines {
		names = nil
	}
	return t.keySuggestions(names, t.Opt.KeyName())
}

// keySuggestions is like codec.Options.KeySuggestions, but leaves out the columns that the sample
// shows to be unfit. Each suggestion begins with the --header flags that keep the current choice of
// header.
func (t *Reader) keySuggestions(names []string, want string) []codec.Suggestion {
	// The default names key and value apply only if no flag selects fields.
	if slices.Equal(names, []string{"key", "value"}) {
		switch {
		case t.header.isAbsent():
			names = []string{numberedColumn(0), numberedColumn(1)}
		case len(t.header.names) == len(names):
			names = []string{cmp.Or(t.header.names[0], numberedColumn(0)), cmp.Or(t.header.names[1], numberedColumn(1))}
		}
	}

	isUnfit := t.unfitKeys(names)
	suggestions := slices.DeleteFunc(t.Opt.KeySuggestions(names, want), func(s codec.Suggestion) bool {
		return codec.IsKeyColumn(s) && isUnfit[s.Flags[1]]
	})
	for i := range suggestions {
		suggestions[i].Flags = slices.Concat(t.header.flags, suggestions[i].Flags)
	}
	return suggestions
}

// unfitKeys returns the names of the columns that have an empty or a repeated cell in the window,
// which is the buffered input. It may hold the header, even several times, whose cells do not count.
func (t *Reader) unfitKeys(names []string) map[string]bool {
	if len(names) == 1 {
		// A list of keys loses nothing by a repeat.
		return nil
	}

	// The window may end within a row, whose last cell would seem shorter than it is.
	sample := t.In.Window()
	if !t.In.EOF {
		sample = sample[:bytes.LastIndexByte(sample, '\n')+1]
	}

	type cell struct{ column, text string }
	isSeen, isUnfit := map[cell]bool{}, map[string]bool{}
	for fields := range t.rowsIn(sample, math.MaxInt) {
		for i, field := range fields[:min(len(fields), len(names))] {
			c := cell{names[i], string(field)}
			isName := !t.header.isAbsent() && cmp.Or(c.text, numberedColumn(i)) == c.column
			if isName || isBlank(fields) {
				continue
			}
			if c.text == "" || isSeen[c] {
				isUnfit[c.column] = true
			}
			isSeen[c] = true
		}
	}
	return isUnfit
}

// shortRowError refuses a row that ends before a required column.
func (t *Reader) shortRowError(missing column) error {
	name := format.QuoteStart([]byte(t.cols.names[missing]))
	return t.rowError(t.widthMismatch() + ": " + name + " is missing")
}

// longRowError refuses a row that has more cells than the header.
func (t *Reader) longRowError() error {
	e := t.In.LineError(t.widthMismatch(), t.longRowSuggestions()...)
	return t.suggestTab(e, t.cols.isSingle())
}

func (t *Reader) widthMismatch() string {
	fields, names := len(t.fields), len(t.cols.names)
	if t.base.at.exists() {
		// The user sees the column of the bases too.
		names++
		if fields > int(t.base.at) || len(t.base.cell) > 0 {
			fields++
		}
	}
	return fmt.Sprintf("%d fields, the header has %d", fields, names)
}

// longRowSuggestions returns the ways to import a table in which the current row has more cells
// than the header.
func (t *Reader) longRowSuggestions() (suggestions []codec.Suggestion) {
	if t.cols.isSingle() && t.separator != ',' && !t.overlooksTab() {
		suggestions = append(suggestions, t.oneColumnSuggestion())
	}
	// If the header is one cell short of the other rows, the first column probably holds R's row
	// names.
	if t.header.lacksFirstName {
		// --ragged would put each cell under the name of the next column.
		return append(suggestions, t.rowNamesSuggestion())
	}

	ragged := codec.Suggestion{Text: "to keep the extra fields", Flags: []string{"--ragged"}}
	if t.Opt.MakesObjects() {
		return append(suggestions, ragged)
	}
	// Extra fields survive only in a value that is a JSON object, so a key must be chosen too.
	for _, key := range t.keySuggestions(t.cols.names, "key") {
		key.Text = ragged.Text + ", and " + key.Text
		key.Flags = slices.Concat(ragged.Flags, key.Flags)
		suggestions = append(suggestions, key)
	}
	return suggestions
}

// missingNewlineError refuses an export whose last row, of n bytes, has no line feed.
func (t *Reader) missingNewlineError(n int) error {
	formatName := "csv"
	if t.Kind == TSV {
		formatName = "tsv"
	}
	return t.In.ErrorAt(n, faultNoNewline, codec.FinalNewlineSuggestion(formatName))
}

func (t *Reader) shuffledHeaderError() error {
	return t.In.LineError("this line has the column names in a different order; import each table separately",
		codec.Suggestion{Text: "if it is a record", Flags: t.explicitHeaderFlags()})
}

func (t *Reader) base64Error(pair columnPair) error {
	return t.In.ErrorAt(t.starts[pair.base64], "bad base64, or the column without _b64 is filled too")
}

// quotingError returns the error for a row that cannot be parsed. fault is the reason, and at is
// its offset in the buffered input. Unless --quotes was given, it suggests a quoting style under
// which the row has the expected number of fields, if there is one.
func (t *Reader) quotingError(at int, fault string) error {
	styles := []string{styleBoth, styleNone, styleBackslash}
	if t.assumesOwnEscapes() {
		// kvsh writes no invalid escapes. So this is probably a CSV export that a spreadsheet has
		// saved as TSV, in Excel's style.
		styles = []string{styleDouble}
	}

	e := t.In.ErrorAt(at, fault)
	i := slices.IndexFunc(styles, t.fitsNextRow)
	if i >= 0 && t.Opt.Quotes == "" {
		codec.Suggest(e, t.withQuoting(styles[i]).suggestion())
	}
	return t.suggestTab(e, t.cols.isSingle())
}

// fitsNextRow reports whether the first row of the window is valid in a quoting style and, if the
// columns are known, has one field for each.
func (t *Reader) fitsNextRow(style string) bool {
	r := row{dialect: t.withQuoting(style)}
	if _, _, fault := r.split(t.In.Window()); fault != nil {
		return false
	}
	return !t.cols.areKnown() || len(r.fields) == len(t.cols.names)
}
