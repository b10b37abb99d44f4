package tables_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
)

func TestTabsAfterClosingQuote(t *testing.T) {
	// The value is the last record, or "" for a refusal.
	for input, want := range map[string]string{
		"id,a,b\n" + strings.Repeat("1,\"-1\"\t,\"3,6\"\t\r\n", 3):    `{"a":"-1","b":"3,6"}`,
		"id;a;b\n1;\"x\"\t\t;y\t\n":                                   `{"a":"x","b":"y\t"}`,
		"id,a\n" + strings.Repeat("1,x\n", 50_000) + "2,\"late\"\t\n": `{"a":"late"}`,
		"id,a\n1,\"x\"\ty\n":                                          "",

		// These are valid without skipping anything.
		"\"id\"\t\"a\"\t\"b\"\n\"1\"\t\t\"x\"\n": `{"a":"","b":"x"}`,
		"id,a,b\n1,\"x\"\t,\\N\n":                `{"a":"\"x\"\t","b":null}`,
	} {
		m, err := files.NewImporter(strings.NewReader(input), files.ImportOptions{Name: "t.csv", Key: "id"})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for r := range m.Records() {
			got = string(r.Value)
		}
		if got != want {
			t.Errorf("import of %.60q ends in %q, want %q", input, got, want)
		}
	}
}
