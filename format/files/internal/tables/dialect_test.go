package tables_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
)

func TestSeparatorOfRequestedFormat(t *testing.T) {
	for _, c := range []struct {
		format      files.Format
		input, want string
	}{
		{files.CSV, "id,a|b\n1,x|y\n", `1 {"a|b":"x|y"}`},
		{files.CSV, "id,\"a\tb\"\n1,\"x\ty\"\n", `1 {"a\tb":"x\ty"}`},
		{files.TSV, "id\ta|b\n1\t\"x|y\n", `1 {"a|b":"\"x|y"}`},

		// These are not exports, so their separator is detected.
		{files.CSV, "id;a\n1;x,y\n", `1 {"a":"x,y"}`},
		{files.CSV, "id, old\tid\n7, 8\t1\n", `1 {"id, old":"7, 8"}`},
	} {
		m, err := files.NewImporter(strings.NewReader(c.input), files.ImportOptions{Format: c.format, Key: "id"})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for r, err := range m.Records() {
			if err != nil {
				t.Errorf("import of %q: %v", c.input, err)
			}
			got += string(r.Key) + " " + string(r.Value)
		}
		if got != c.want {
			t.Errorf("import of %q = %s, want %s", c.input, got, c.want)
		}
	}
}
