package tables_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

func TestHintsForWideRows(t *testing.T) {
	tsv, numbered := files.ImportOptions{Name: "t.tsv", Key: "name"}, files.ImportOptions{Name: "t.tsv", Number: true}
	const addTab = `awk 'NR == 1 { $0 = "\t" $0 } 1' %s --header 1`
	for _, c := range []struct {
		file    string
		options files.ImportOptions
		want    string
	}{
		{"name\n\"Kit\" Carson\n", tsv, "--separator tab | --quotes none"},
		{"a,b;c\nd,e;f\n", files.ImportOptions{Name: "t.tsv", Number: true, Header: "1"}, "--separator ; | --separator , | --separator tab"},

		{"a\tb\nx\t1\t2\ny\t3\t4\n", numbered, addTab},
		{"a\tb\nx\t1\t2\ny\t3\t\n", numbered, addTab},
		{"key\tvalue\nx\t1\t2\ny\t3\t4\n", files.ImportOptions{Name: "t.tsv"}, addTab + " --key key"},
		{"Name,Phone\nbob,1\nal,2,x\n", files.ImportOptions{Header: "1"}, "--ragged --number"},
		{"bob,x\n,y\n", files.ImportOptions{Header: "no", Key: "column1"}, "--header no --number"},
		{"a\tb\nx\t1\t2\ny\t3\n", numbered, "--ragged"},
		{"\"a\",\"b\"\n\"x\",1,2\n\"y\",3,4\n", files.ImportOptions{Number: true}, `awk 'NR == 1 { $0 = "\"\"," $0 } 1' %s --header 1`},
		{"Title\nname,b\nx,p,2\ny,q,3\n", files.ImportOptions{Key: "name"}, `awk 'NR == 2 { $0 = "," $0 } 1' %s --header 2`},
	} {
		_, err := filetest.Imported(t, strings.NewReader(c.file), c.options)
		if got := filetest.Ways(err); got != c.want {
			t.Errorf("import of %q = %v with %s, want %s", c.file, err, got, c.want)
		}
	}
}

func TestDoubtsAboutTSV(t *testing.T) {
	const joined = "n\ttext\na\t\"open\nb\t12\"\" long\nc\tend\"\n"
	tsv := files.ImportOptions{Name: "t.tsv", Number: true}
	for _, c := range []struct {
		file    string
		options files.ImportOptions
		want    string // empty if there is no doubt
	}{
		{joined, tsv, "joined line 2 with the next"},
		{"n\ttext\na\t\"x \"\"y\"\"\"\n" + strings.Repeat("a\tb\n", 1000) + "a\t\"open\nb\tend\"\n", tsv, "joined line 1003 with the next"},
		{"text\n\"open\nend\"\n", tsv, "joined line 2 with the next"},
		{joined, files.ImportOptions{Name: "t.tsv", Number: true, Quotes: "double"}, ""},
		{"n\ttext\na\t\"two \"\"real\"\"\nlines\"\n", tsv, ""},
		{"text\n\"two\nlines\"\n", files.ImportOptions{Name: "t.csv", Number: true}, ""},

		{"path\nC:\\\\temp\n", tsv, "which is a guess"},
		{"path\nC:\\\\temp\n", files.ImportOptions{Number: true}, "which is a guess"},
		{"path\n" + strings.Repeat("plain\n", 1000) + "two\\nlines\n", tsv, "which is a guess"},
		{"path\nC:\\Users\n", tsv, ""},
		{"user\nCORP\\tom\nCORP\\nick\n", files.ImportOptions{Name: "users.txt", Number: true}, ""},
		{"path\n\\\\nas\\temp\n", files.ImportOptions{Number: true}, ""},
		{"path\nC:\\\\temp\n", files.ImportOptions{Name: "t.csv", Number: true}, ""},
		{"path\nC:\\\\temp\n", files.ImportOptions{Name: "t.tsv", Number: true, Quotes: "none"}, ""},
	} {
		_, said := filetest.ImportSaying(t, c.file, c.options)
		if !strings.Contains(said, c.want) || strings.Contains(said, "(doubtful)") != (c.want != "") {
			t.Errorf("import of %.60q with %+v said %q, want %q", c.file, c.options, said, c.want)
		}
	}
}
