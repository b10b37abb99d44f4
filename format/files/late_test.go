package files_test

import (
	"fmt"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/codec"
	"kvsh/format/files/internal/filetest"
	"kvsh/format/files/internal/tables"
)

// numberedRows returns n rows from a format with one %d.
func numberedRows(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

// An early row that says nothing about escapes or quoted fields does not hide that a later one is decoded by a guess.
func TestLateQuotingIsAGuess(t *testing.T) {
	table := files.ImportOptions{Key: "id", Value: "item"}
	for _, test := range []struct {
		o                 files.ImportOptions
		early, late, want string
		isGuess           bool
	}{
		{table, `24" monitor`, `CORP\tom`, "CORP\tom", true},
		{files.ImportOptions{}, `24" monitor`, `CORP\tom`, "CORP\tom", true},
		{table, `CORP\ada`, `"Heroes"`, "Heroes", true},
		{table, `24" monitor`, `27" monitor`, `27" monitor`, false},
		{table, `24" monitor`, `CORP\\tom`, `CORP\tom`, false},
		{table, `CORP\\ada`, `a\tb`, "a\tb", false},
		{table, `CORP\ada`, `"27"" monitor"`, `27" monitor`, false},
		{table, `CORP\ada`, "\"a\nb\"", "a\nb", false},
		{files.ImportOptions{Key: "id", Value: "item", Format: files.TSV}, `24" monitor`, `a\tb`, "a\tb", false},
		{files.ImportOptions{Key: "id", Value: "item", Quotes: "backslash"}, `24" monitor`, `a\tb`, "a\tb", false},
	} {
		for _, between := range []int{tables.SampleRows, codec.ReadSize / 8} {
			file := "early\t" + test.early + "\n" + numberedRows("k%d\tmouse\n", between) + "late\t" + test.late + "\n"
			if test.o.Key != "" {
				file = "id\titem\n" + file
			}
			records, said := filetest.ImportSaying(t, file, test.o)
			got := string(records[len(records)-1].Value)
			isGuess := strings.Contains(said, "which is a guess (see --quotes)")
			if got != test.want || isGuess != test.isGuess {
				t.Errorf("%q, %d rows after %q = %q, %s; want %q, a guess: %v", test.late, between, test.early, got, said, test.want, test.isGuess)
			}
		}
	}
}
