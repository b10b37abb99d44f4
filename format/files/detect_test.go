package files_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

func TestTextThatResemblesMagic(t *testing.T) {
	for _, c := range []struct{ name, file, want string }{
		{"", "REDIS=yes\nA=1\n", "REDIS=yes A=1"},
		{".env", "VALKEY=1\n", "VALKEY=1"},
		{"", "REDIS_URL\tx\nA\ty\n", "REDIS_URL=x A=y"},
		{"", "REDIS0001\tx\nA\ty\n", "REDIS0001=x A=y"},
		{"", "KEY=1AY&SY\n", "KEY=1AY&SY"},
		{"", "#TS: the compiler\nA=1\n", "A=1"},
		{"a.csv", "*,1\r\n$,2\r\n", "*=1 $=2"},
		{"", "VERSION=3.2\nA=1\n", "VERSION=3.2 A=1"},
		{"", "VERSION=3\nA=1\n", "VERSION=3 A=1"},

		{"", "BZh91AY&SY", "error: bzip2"},
		{"", "REDIS00", "error: cut off"},
		{"", "VERSION=3\n", "error: cut off"},
		{"", "VERSION=3\nformat=print\n", "error: cut off"},
		{"", "VERSION=3\ntype=btree\nHEADER=END\n 61\n 31\nDATA=END\n", "a=1"},
	} {
		filetest.CheckImport(t, files.ImportOptions{Name: c.name}, c.file, c.want)
	}
}

func TestExportWithMagicOfTar(t *testing.T) {
	for _, f := range bothWays {
		for _, word := range []string{"mustard", "\x00ustar\x00"} {
			for shift := range len(word) {
				value := strings.Repeat("x", shift) + strings.Repeat(word, 50)
				file := filetest.Exported(t, f, []files.Record{{Key: []byte("a"), Value: []byte(value)}})
				filetest.CheckImport(t, files.ImportOptions{}, string(file), "a="+value)
			}
		}
	}
}

// In kvsh 0.1.0, list -v escaped the joiner in an emoji.
func TestListingWithOtherEscapes(t *testing.T) {
	filetest.CheckImport(t, files.ImportOptions{}, "a\t👩\\xe2\\x80\\x8d💻\nb\t1\n", "a=👩\u200d💻 b=1")
}
