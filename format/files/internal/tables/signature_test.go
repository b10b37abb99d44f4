package tables_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"kvsh/format"
	"kvsh/format/files"
	"kvsh/format/files/internal/codec"
	"kvsh/format/files/internal/filetest"
	"kvsh/format/files/internal/tables"

	"kvsh/scripts/search"
)

// exportTSV writes a table as export --key does, or as export --number does if key is empty.
func exportTSV(t *testing.T, key string, names []string, rows [][]string) string {
	t.Helper()
	var columns []format.Column
	for _, name := range names {
		columns = append(columns, format.Column{Name: name})
	}

	var out strings.Builder
	guard := files.NewTableGuard(&out, files.TSV, 0, key)
	w := format.NewRows(guard, format.Options{Mode: format.TSV, Header: true}, columns...)
	for _, row := range rows {
		var cells []any
		for _, cell := range row {
			cells = append(cells, cell)
		}
		if err := w.Row(cells...); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if err := guard.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// awkwardCell returns a cell that may be empty. It is UTF-8 unless isBinary is set.
func awkwardCell(rnd *rand.Rand, isBinary bool) (cell string) {
	parts := []string{
		"a", "n", "x0a", "7", "é", " ", "\u00a0", "\t", "\n", "\r", `\`, `\N`, `C:\new`, `"`, `""`, "'", ",", ";", "|", "#", "=", "{", "[",
		"\x00", "\x1a", "\x1b", "\u0085", "\u00ad", "\u2028", "\u202e", "\ufeff", "id",
	}
	if isBinary {
		parts = append(parts, "\xff", "\x86", "\xe2\x82")
	}
	for range rnd.IntN(4) {
		cell += parts[rnd.IntN(len(parts))]
	}
	return cell
}

// A table that is exported as TSV is imported with the same cells, from a file and from a pipe,
// wherever its first awkward row is.
func TestTSVExportComesBack(t *testing.T) {
	rnd := search.Rand(t)
	for step := range search.Steps(t, 400) {
		key := []string{"id", ""}[rnd.IntN(2)]
		names := []string{"id", "note", "more"}[:1+rnd.IntN(3)]
		// Without a key column, a header that resembles its rows needs --header.
		if key != "" && len(names) > 1 && rnd.IntN(4) == 0 {
			names[1] += awkwardCell(rnd, false)
		}
		// JSON cannot hold binary cells, so they are read as keys and values.
		isBinary := key != "" && len(names) == 2 && names[1] == "note" && rnd.IntN(2) == 0

		plainRows := []int{0, 0, 0, 1, tables.SampleRows/2 - 1, tables.SampleRows - 1, tables.SampleRows}[rnd.IntN(7)]
		if step%200 == 0 {
			plainRows = codec.ReadSize / 6 // more than the guard holds back
		}
		var rows [][]string
		for i := range plainRows {
			rows = append(rows, []string{fmt.Sprint("k", i), []string{"plain", `12" long`}[step%2], "x"}[:len(names)])
		}
		for range 1 + rnd.IntN(4) {
			row := make([]string, len(names))
			for i := range row {
				row[i] = awkwardCell(rnd, isBinary)
			}
			// A key is not empty, and a row of empty cells is a blank line.
			if strings.Join(row, "") == "" || (key != "" && row[0] == "") {
				row = []string{"id", "note", "more"}[:len(names)]
			}
			rows = append(rows, row)
		}

		file := exportTSV(t, key, names, rows)
		sources := []files.ImportOptions{{Name: "t.tsv"}, {Format: files.TSV}, {}}
		if len(names) == 1 && strings.ContainsAny(file, ",;|") {
			// Only a name or an option tells this table from CSV.
			sources = sources[:2]
		}
		for _, o := range sources {
			o.Key, o.Number = key, key == ""
			if isBinary {
				o.Value = "note"
			}
			records, err := filetest.Imported(t, strings.NewReader(file), o)
			if err != nil || !slices.EqualFunc(records, rows, func(r files.Record, row []string) bool { return isRecordOf(r, o, names, row) }) {
				t.Fatalf("import of %q, with %d plain rows and %+v = %d records, %v, want %q at the end",
					file[max(0, len(file)-150):], plainRows, o, len(records), err, rows[plainRows:])
			}
		}
	}
}

func isRecordOf(r files.Record, o files.ImportOptions, names, row []string) bool {
	if o.Value != "" {
		return string(r.Key) == row[0] && bytes.Equal(r.Value, []byte(row[1]))
	}
	got, want := map[string]string{}, map[string]string{}
	if o.Key != "" {
		got[o.Key] = string(r.Key)
	}
	for i, name := range names {
		want[name] = row[i]
	}
	return json.Unmarshal(r.Value, &got) == nil && maps.Equal(got, want)
}

func TestSignature(t *testing.T) {
	for cell, want := range map[string]string{
		"line one\nline two": "1\t" + `line one\nline two`,
		"Main St\nOslo\t1":   "1\t" + `Main St\nOslo\t1`,
		"{\n  1\n}":          "1\t" + `{\n  1\n}`,
		"a\nb\nc":            "1\t" + `a\x0ab\nc`,
		"one\ttwo":           "1\t" + `one\x09two`,
		"CORP\nancy":         "1\t" + `CORP\x0aancy`,
		`"Heroes"`:           "1\t" + `\x22Heroes"`,
		`C:\new`:             "1\t" + `C:\\new`,
		`["C:\\new"]`:        "1\t" + `["C:\x5c\\new"]`,
		"red\x1b[0m":         "1\t" + `\x72ed\x1b[0m`,
		"\x1a":               `\x31` + "\t" + `\x1a`,
		"12\" Ha\u00adus":    "1\t12\" Ha\u00adus",
	} {
		file := exportTSV(t, "id", []string{"id", "note"}, [][]string{{"1", cell}})
		if want = "id\tnote\n" + want + "\n"; file != want {
			t.Errorf("export of %q = %q, want %q", cell, file, want)
		}
		if _, said := filetest.ImportSaying(t, file, files.ImportOptions{Key: "id"}); strings.Contains(said, "(doubtful)") {
			t.Errorf("import of %q said %q, want no doubt", file, said)
		}
	}
}

// Text that only looks like escapes is kept or refused.
func TestForeignTSVIsNotSigned(t *testing.T) {
	for _, row := range []string{
		`C:\new\table` + "\n", `CORP\nancy` + "\n", `bin\x64\release` + "\n", `\x64\new` + "\n", `C:\x86\new` + "\n",
		`src\test` + "\n", `build\release` + "\n", `app\node_modules` + "\n", `corp\nancy` + "\n", `\nu + 1` + "\n", `corp\nancy`,
		`docs\notes.txt` + "\n", `$\times$` + "\n", `\textbf{a}` + "\n", `one\ntwo` + "\r\n",
		`b'\x00\x01'` + "\n", `\x1b[0m` + "\n", `\x48656c6c6f` + "\n", `caf\xc3\xa9` + "\n", `{\x22a\x22:1}` + "\n",

		// A spreadsheet has saved this export again, so other rows may have been typed in.
		`a\x0ab` + "\r\n",
	} {
		want := strings.TrimSpace(row)
		for _, file := range []string{"id\tnote\n1\t" + row, "note\n" + row} {
			records, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{Name: "t.tsv", Number: true, Value: "note"})
			if err == nil && string(records[0].Value) != want {
				t.Errorf("import of %q = %q, want %q or an error", file, records[0].Value, want)
			}
		}
	}
}
