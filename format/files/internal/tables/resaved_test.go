package tables_test

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
	"kvsh/scripts/search"
)

const exportHeader = "key\tvalue\texpires\n"

func TestResavedExport(t *testing.T) {
	for _, c := range []struct {
		cell, lineEnd, quotes, want string
		isDoubtful                  bool
	}{
		{`"{""a"":1}"`, "\n", "", `"{""a"":1}"`, true},
		{`"Lovelace, Ada"`, "\r\n", "", `"Lovelace, Ada"`, true},
		{`C:\temp`, "\r\n", "", "C:\temp", true},

		{`"Lovelace, Ada"`, "\n", "", `"Lovelace, Ada"`, false},
		{`"quoted"`, "\r\n", "", `"quoted"`, false},
		{`""`, "\r\n", "", `""`, false},
		{`C:\\temp`, "\r\n", "", `C:\temp`, false},

		{`"say ""hi""\n"`, "\r\n", "both", "say \"hi\"\n", false},
		{`"C:\temp ""a"""`, "\r\n", "double", `C:\temp "a"`, false},
		{`"a ""b"""`, "\r\n", "backslash", `"a ""b"""`, false},
	} {
		file := strings.ReplaceAll(exportHeader+"a\t1\t\nb\t"+c.cell+"\t\nc\t"+c.cell+"\t\n", "\n", c.lineEnd)
		records, said := filetest.ImportSaying(t, file, files.ImportOptions{Quotes: c.quotes})
		warns := strings.Count(said, "line 3 (import it with --quotes") == 1 && strings.Contains(said, "(doubtful)")
		if got := string(records[1].Value); got != c.want || warns != c.isDoubtful {
			t.Errorf("import of %q with quotes %q = %q, %s; want %q, doubtful: %v", file, c.quotes, got, said, c.want, c.isDoubtful)
		}
	}
}

func TestQuotesLeaveCSVExportAlone(t *testing.T) {
	filetest.CheckImport(t, files.ImportOptions{Quotes: "backslash"}, "key,value,expires\na,\"C:\\temp, \"\"b\"\"\",\n", `a=C:\temp, "b"`)
}

// The suggested style must also undo the quotes in the other rows.
func TestHintForResavedPath(t *testing.T) {
	file := exportHeader + "a\tC:\\Users\t\nb\t\"say \"\"hi\"\"\"\t\n"
	_, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{})
	if got := filetest.Ways(err); got != "--quotes double" {
		t.Errorf("import of %q = %v with %q, want --quotes double", file, err, got)
	}
}

func TestUntouchedExportRaisesNoDoubt(t *testing.T) {
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		records := make([]files.Record, 2000)
		for i := range records {
			value := filetest.PickText(r, 6, `"`, `"`, `""`, "a", " ", ",", "\t", "\r", "\n", `C:\temp`)
			records[i] = files.Record{Key: []byte(strconv.Itoa(i)), Value: []byte(value)}
		}
		got, said := filetest.ImportSaying(t, string(filetest.Exported(t, files.TSV, records)), files.ImportOptions{})
		if diff := filetest.Differ(got, records); diff != "" || strings.Contains(said, "(doubtful)") {
			t.Errorf("import of an export: %s; it says: %s", diff, said)
		}
	})
}
