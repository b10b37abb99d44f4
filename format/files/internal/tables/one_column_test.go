package tables_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

func TestOneColumn(t *testing.T) {
	for _, c := range []struct{ row, lastRow, want string }{
		{`"{""a"": 1, ""b"": 2}"`, `"{""a"": 1, ""b"": ""x\ny""}"`, `{"a": 1, "b": "x\ny"}`},
		{`plain`, `"a\"",b"`, `a\",b`},
		{`"a;b"`, `"a;b\n"`, `a;b\n`},
		{"\"a\tb\"", "\"c\td\"", "c\td"},
		{`begin;`, `commit;`, `commit;`},

		// These tables are not RFC 4180.
		{`"a;b"`, `c,d`, `c,d`},
		{"a\t", "b\t", "b"},
	} {
		for _, rows := range []int{4, 400} {
			file := "text\n" + strings.Repeat(c.row+"\n", rows) + c.lastRow + "\n"
			records, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{Name: "t.csv", Number: true, Value: "text"})
			if err != nil || len(records) != rows+1 || string(records[rows].Value) != c.want {
				t.Errorf("import of %d rows and %q = %.80s, %v, want %q last", rows, c.lastRow, filetest.Show(records), err, c.want)
			}
		}
	}
}

func TestTitleMayBeHeaderOfOneColumn(t *testing.T) {
	const words, figures = "tags\nred;green\nblue;black\n", "point\n1;2\n3;4\n"
	_, err := filetest.Imported(t, strings.NewReader(words), files.ImportOptions{Name: "t.csv", Number: true})
	if got, want := filetest.Ways(err), "--header 2 | --separator ,"; got != want {
		t.Errorf("import of %q = %v with %s, want %s", words, err, got, want)
	}
	statements := "sql\n" + strings.Repeat("select 1;\n", 20) + "begin; commit;\n" + strings.Repeat("select 2;\n", 20)
	for _, file := range []string{words, figures, statements} {
		_, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{Name: "t.csv"})
		if ways := filetest.Ways(err); !strings.Contains(ways, "--separator ,") {
			t.Errorf("import of %q = %v with %s, want --separator ,", file, err, ways)
		}
	}
}

func TestTSVOfOneColumnKeepsItsCommas(t *testing.T) {
	filetest.CheckImport(t, files.ImportOptions{Name: "t.tsv", Number: true}, "size\n1,200\n3,400\n",
		`000000001={"size":"1,200"} 000000002={"size":"3,400"}`)
	for _, cell := range []string{"Doe, Jane", "red;green", "a,"} {
		filetest.CheckImport(t, files.ImportOptions{Name: "t.tsv", Key: "name"}, "name\nAda\n"+cell+"\n", "Ada={} "+cell+"={}")
	}
}

func TestOptionsFindHeaderBelowTitle(t *testing.T) {
	const file = "Mailing list\nemail;\na@example.org;\nb@example.org;\n"
	for _, o := range []files.ImportOptions{{Header: "2", Key: "email"}, {Header: "2", Number: true}} {
		o.Name, o.Value = "t.csv", "email"
		records, err := filetest.Imported(t, strings.NewReader(file), o)
		if err != nil || len(records) != 2 || string(records[0].Value) != "a@example.org" {
			t.Errorf("import with %+v = %s, %v, want two addresses", o, filetest.Show(records), err)
		}
	}
}

func TestOneColumnWithoutHeader(t *testing.T) {
	for isRagged, want := range map[bool]string{false: "b;", true: "b"} {
		o := files.ImportOptions{Name: "t.csv", Header: "no", Number: true, Value: "column1", Ragged: isRagged}
		records, err := filetest.Imported(t, strings.NewReader("a\nb;\nc;\nd;\n"), o)
		if err != nil || len(records) != 4 || string(records[1].Value) != want {
			t.Errorf("import with ragged %t = %s, %v, want %q second", isRagged, filetest.Show(records), err, want)
		}
	}
}
