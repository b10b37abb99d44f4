package tables_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

func TestDecimalCommasAreNoSeparator(t *testing.T) {
	const balances = "Konto;Haushalt\nAnfangssaldo;1.200,50\nEndsaldo;0,50\n\n"
	table := "id;Text;Betrag\n" + strings.Repeat("a;Einkauf;-60,00\n", 20)
	want := strings.TrimSpace(strings.Repeat("a=-60,00 ", 20))
	for _, c := range []struct{ header, file, want string }{
		{"5", balances + table, want},
		{"", balances + table, want},
		{"", "Auszug\n" + balances + table, want},
		{"6", "Auszug, Mai\n" + balances + table, want},
		{"5", strings.ReplaceAll(balances+table, ";", "\t"), want},
		{"5", strings.ReplaceAll(balances+table, ";", "|"), want},
		{"", "Anfangssaldo;1,50\nEndsaldo;0,50\n" + table, "error: may be separated by ; or by ,"},

		// Here the semicolons are text.
		{"", "Members\nid,Betrag,tags\na,1,x;y\nb,2,x;z\nc,3,y;z\nd,4,x\n", "a=1 b=2 c=3 d=4"},
		{"", "id,Betrag,tags;notes\na,1,x;y\nb,2,x;z\nc,3,x\n", "a=1 b=2 c=3"},
	} {
		filetest.CheckImport(t, files.ImportOptions{Format: files.CSV, Key: "id", Value: "Betrag", Header: c.header}, c.file, c.want)
	}
}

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
