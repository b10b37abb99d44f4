package files_test

import (
	"errors"
	"strings"
	"testing"

	"kvsh/format/charset"
	"kvsh/format/files"
	"kvsh/format/files/internal/codec"
	"kvsh/format/files/internal/filetest"
)

// textFiles has a file in each text format whose last record is k=W, unless W is replaced.
var textFiles = map[string]string{
	"t.csv":        "key,value\nk,W\n",
	"t.tsv":        "key\tvalue\nk\tW\n",
	"t.jsonl":      `{"key":"k","value":"W"}` + "\n",
	"t.json":       `[{"key":"k","value":"W"}]`,
	"t.yaml":       "k: W\n",
	"t.toml":       "k = 'W'\n",
	"t.ini":        "k = W\n",
	"t.properties": "k=W\n",
	"t.env":        "k=W\n",
	"quoted.env":   "k='W'\n",
	"t.kvsh":       "set k W\n",
}

// No format guesses an encoding, or suggests a command that could garble the text.
func TestOtherEncodingMustBeNamed(t *testing.T) {
	for name, text := range textFiles {
		file := strings.Replace(text, "W", "\xa3\xf3d\x9f", 1)
		_, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{Name: name})
		if !errors.Is(err, charset.ErrWrongName) || filetest.Ways(err) != "--encoding NAME" {
			t.Errorf("import of %s = %v with %q, want only --encoding NAME", name, err, filetest.Ways(err))
		}
		filetest.CheckImport(t, files.ImportOptions{Name: name, Encoding: "windows-1250"}, file, "k=Łódź")
	}
}

func TestMarksAreNoData(t *testing.T) {
	for name, text := range textFiles {
		for _, file := range []string{codec.ByteOrderMark + text, text + "\x1a", "\xff\xfe" + filetest.Wide(text+"\x1a")} {
			filetest.CheckImport(t, files.ImportOptions{Name: name}, file, "k=W")
		}
	}
}

func TestCommentsNeedNoEncoding(t *testing.T) {
	for _, name := range []string{"t.env", "t.properties", "t.kvsh"} {
		filetest.CheckImport(t, files.ImportOptions{Name: name}, "# Gr\xf6\xdfe\n"+textFiles[name], "k=W")
	}
}

// Releases up to 1.2.0 exported binary keys without base64 if they came late.
func TestOldExportWithBinaryKey(t *testing.T) {
	for _, header := range []string{"key,value,expires\n", codec.ByteOrderMark + "'key,value,expires\n"} {
		file := header + numberedRows("k%d,Zürich,\n", 300) + "\xe9,v,\n"
		records, _ := filetest.ImportSaying(t, file, files.ImportOptions{Encoding: charset.Bytes})
		if got := filetest.Show(records[299:]); got != "k299=Zürich \xe9=v" {
			t.Errorf("last records below %q = %q", header, got)
		}
	}
}

func TestListWithRepeatIsSuggested(t *testing.T) {
	for _, test := range []struct{ name, file, want string }{
		{"blocked.txt", "192.0.2.7\n192.0.2.8\n192.0.2.7\n", "--format lines"},
		{"mails.csv", "email\nada@example.org\nbob@example.org\nada@example.org\n", "--key email"},
		{"sales.csv", "item,price,day\ntea,4,mon\njam,5,tue\ntea,4,mon\n", "--number"},
	} {
		_, err := filetest.Imported(t, strings.NewReader(test.file), files.ImportOptions{Name: test.name})
		if first, _, _ := strings.Cut(filetest.Ways(err), " | "); first != test.want {
			t.Errorf("first suggestion for %s = %q, want %q", test.name, first, test.want)
		}
	}
}
