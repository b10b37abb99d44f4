package files_test

import (
	"fmt"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

func TestWrongKindOfInput(t *testing.T) {
	filetest.CheckImport(t, files.ImportOptions{Name: "a.csv.gz"}, "key,value\n", "error: not in gzip format")
	filetest.CheckImport(t, files.ImportOptions{}, "\x1f\x8b", "error: the compressed data is cut off")
	filetest.CheckImport(t, files.ImportOptions{Format: files.Env, Number: true}, "A=1\n", "error: --number only applies")
	filetest.CheckImport(t, files.ImportOptions{Format: files.CSV, IsFeed: true}, "<html>\n", "error: the error page")
}

// A column that is unique in the part of a file that trials read may have duplicates later.
func TestLargeTableSuggestsNumberFirst(t *testing.T) {
	const rows = 16
	for size, want := range map[int]string{
		rows:                    "--key user_id | --number",
		files.TrialSize * 9 / 8: "--number | --key user_id",
	} {
		var file strings.Builder
		file.WriteString("user_id,text\n")
		for i := range rows {
			fmt.Fprintf(&file, "%d,%s\n", i, strings.Repeat("x", size/rows))
		}

		_, err := filetest.Imported(t, strings.NewReader(file.String()), files.ImportOptions{Format: files.CSV, Header: "1", Value: "text"})
		if got := filetest.Ways(err); got != want {
			t.Errorf("import of %d bytes suggests %s, want %s", file.Len(), got, want)
		}
	}
}

// The conversion for R's row names counts line feeds, so it misses the header of this file. Its
// trial then suggests it again.
func TestUselessConversionIsTriedOnce(t *testing.T) {
	const file = "Title\rkey,value\ra,1,x\rb,2,y\r"
	filetest.CheckImport(t, files.ImportOptions{Name: "t.csv"}, file, "error: 3 fields, the header has 2")
}

// Each column that fails as the key suggests all the others again.
func TestKeySearchInWideTableIsBounded(t *testing.T) {
	allocations := func(columns int) float64 {
		var file strings.Builder
		for i := range columns {
			fmt.Fprintf(&file, "c%d_id,", i)
		}
		row := strings.Repeat("1,", columns) + "1\n"
		file.WriteString("last\n" + row + row)

		return testing.AllocsPerRun(1, func() {
			_, err := filetest.Imported(t, strings.NewReader(file.String()), files.ImportOptions{Format: files.CSV})
			if got := filetest.Ways(err); got != "--number" {
				t.Errorf("import of %d columns suggests %s, want --number", columns, got)
			}
		})
	}
	if narrow, wide := allocations(200), allocations(400); wide > 3*narrow {
		t.Errorf("twice the columns take %.0f allocations instead of %.0f", wide, narrow)
	}
}
