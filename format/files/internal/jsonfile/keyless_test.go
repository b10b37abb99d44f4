package jsonfile_test

import (
	"fmt"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

// Suggesting a key allocates for each field of the wrapper, so allocations show whether an import
// that succeeds has prepared suggestions. Only the first page would get them.
func TestPagePreparesNoSuggestions(t *testing.T) {
	const fields = 1000
	var meta strings.Builder
	for i := range fields {
		fmt.Fprintf(&meta, `"f%d":0,`, i)
	}
	small, large := `{"data":{"users":[{"id":1}]}}`, `{"data":{`+meta.String()+`"users":[{"id":2}]}}`
	allocations := func(file string) float64 {
		return testing.AllocsPerRun(1, func() {
			if _, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{Format: files.JSONL, Key: "id"}); err != nil {
				t.Fatal(err)
			}
		})
	}
	asFirst, asSecond := allocations(large+"\n"+small), allocations(small+"\n"+large)
	if asFirst > asSecond+fields {
		t.Errorf("a large page takes %v allocations as the first page, want about %v, as the second takes", asFirst, asSecond)
	}
}

func TestKeylessRecordGetsSuggestions(t *testing.T) {
	const keyless, keyed = `{"name":"a","items":[{"id":7}]}` + "\n", `{"id":1,"sku":"q","name":"b","items":[]}` + "\n"
	for _, file := range []string{keyless + keyed, keyed + keyless} {
		_, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{Key: "id"})
		if got, want := filetest.Ways(err), "--number"; got != want {
			t.Errorf("import of %q = %v with %s, want %s", file, err, got, want)
		}
	}
}
