package files_test

import (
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

// The download of a feed may be an error message. No suggestion may replace the records with it.
func TestErrorTextInFeedGetsNoKey(t *testing.T) {
	for _, test := range []struct{ key, file string }{
		{"sku", "503,Service Unavailable,try later\n"},
		{"sku", "id,name,price\n"},
		{"", "Bad Gateway\n"},
		{"", "Sorry,we are down,try later\n"},
	} {
		o := files.ImportOptions{Format: files.CSV, IsFeed: true, Key: test.key}
		_, err := filetest.Imported(t, strings.NewReader(test.file), o)
		if got := filetest.Ways(err); err == nil || got != "" {
			t.Errorf("import of %q = %v with %q, want a refusal without suggestions", test.file, err, got)
		}
	}
}

// Keys are stored in the clear, so no suggestion may make a key of what could be the secret.
func TestSecretImportSuggestsNoKeyColumn(t *testing.T) {
	for _, file := range []string{
		"pin,user\n4711,bob\n1234,\n",
		`[{"user":"bob","password":"hunter2"},{"password":"hunter3"}]`,
	} {
		_, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{Secret: true, Key: "user"})
		if got := filetest.Ways(err); got != "--number" {
			t.Errorf("import of %q = %v with %q, want only --number", file, err, got)
		}
	}
}
