package files_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
	"kvsh/format/files/internal/tables"
	"kvsh/scripts/search"
)

// randomCells returns a header and its rows. The cells of a column are alike, as in real data, so
// that a wrong dialect gives regular rows too. One cell is unusual, and may lie beyond the sample.
func randomCells(r *rand.Rand) [][]string {
	parts := []string{"a", "b c", ",", ", ", `"`, `"x": `, "\n", "\r\n", ";", "|", "\t"}
	escapes := []string{`\n`, `\\`, `\"`, `\",`, `\,`, `\`, `C:\Users`, `"`, ";", ""}
	header := []string{"payload", "note", "title"}[:max(1, r.IntN(4))]
	sizes := []int{1, 2, 5, tables.SampleRows / 2, tables.SampleRows, 2 * tables.SampleRows}

	var patterns []string
	for range header {
		patterns = append(patterns, filetest.PickText(r, 2, parts...)+"v%d"+filetest.PickText(r, 3, parts...))
	}
	rows := [][]string{header}
	for i := range sizes[r.IntN(len(sizes))] {
		var row []string
		for _, pattern := range patterns {
			row = append(row, fmt.Sprintf(pattern, i))
		}
		rows = append(rows, row)
	}

	unusual := rows[min(1+r.IntN(2*len(rows)), len(rows)-1)]
	unusual[r.IntN(len(header))] += filetest.PickText(r, 3, escapes...)

	if len(header) == 1 && r.IntN(3) == 0 {
		rows = slices.Insert(rows, 1+r.IntN(len(rows)), []string{""})
	}
	return rows
}

// writeRFC4180 returns rows in one of the forms that RFC 4180 allows, or with LF in place of CRLF.
func writeRFC4180(r *rand.Rand, rows [][]string) string {
	quotesAll := r.IntN(3) == 0
	var lines []string
	for _, row := range rows {
		var fields []string
		for _, cell := range row {
			if quotesAll || cell == "" || strings.ContainsAny(cell, ",\"\r\n\t") {
				cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
			}
			fields = append(fields, cell)
		}
		lines = append(lines, strings.Join(fields, ","))
	}
	if r.IntN(4) > 0 {
		lines = append(lines, "")
	}
	return strings.Join(lines, []string{"\n", "\r\n"}[r.IntN(2)])
}

// importCells returns an error unless an import of text yields exactly the given rows.
func importCells(t *testing.T, text string, o files.ImportOptions, rows [][]string) error {
	records, err := filetest.Imported(t, strings.NewReader(text), o)
	if err != nil {
		return err
	}
	header, rows := rows[0], rows[1:]
	if len(records) != len(rows) {
		return fmt.Errorf("%d records, want %d", len(records), len(rows))
	}
	for i, record := range records {
		var got map[string]any
		if err := json.Unmarshal(record.Value, &got); err != nil {
			return err
		}
		for j, name := range header {
			if got[name] != rows[i][j] || len(got) != len(header) {
				return fmt.Errorf("record %d is %s, want %q", i+1, record.Value, rows[i])
			}
		}
	}
	return nil
}

// adviceFor returns the flags that an import recommends, given the error of importCells. A column
// of cells such as a;b is also a valid table below a title, so it may only get a warning.
func adviceFor(t *testing.T, text string, o files.ImportOptions, err error) []files.Suggestion {
	if refusal, ok := errors.AsType[*files.InputError](err); ok {
		return refusal.Suggestions
	}
	_, said := filetest.ImportSaying(t, text, o)
	if strings.Contains(said, "one column (if so, pass --separator ,)") && strings.Contains(said, "(doubtful)") {
		return []files.Suggestion{{Flags: []string{"--separator", ","}}}
	}
	return nil
}

// An RFC 4180 table comes back cell for cell, at once or with the flags that the import recommends.
// The exception is a row of several cells that are all empty, which is skipped like a blank line.
func TestLawRFC4180(t *testing.T) {
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		for range 100 {
			rows := randomCells(r)
			text := writeRFC4180(r, rows)
			o := []files.ImportOptions{{Name: "t.csv"}, {Format: files.CSV}, {}}[r.IntN(3)]
			o.Number = true

			err := importCells(t, text, o, rows)
			works := func(s files.Suggestion) bool { return importCells(t, text, files.WithFlags(o, s.Flags), rows) == nil }
			if err != nil && !slices.ContainsFunc(adviceFor(t, text, o, err), works) {
				t.Fatalf("import of %.70q (name %q, format %v): %v; suggestions: %s", text, o.Name, o.Format, err, filetest.Ways(err))
			}
		}
	})
}
