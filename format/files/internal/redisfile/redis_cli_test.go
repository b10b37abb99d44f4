package redisfile_test

import (
	"errors"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

func TestRedisCLIFileIsNamed(t *testing.T) {
	for file, want := range map[string]bool{
		"HSET \"user:1\" name Ann\nHSET \"user:2\" name Bo\n":       true,
		"\xef\xbb\xbf# seed\r\n\r\nFLUSHDB\r\nSET a 1\r\n":          true,
		"sadd tags red\nzadd ranks 1 a\nOTHER.ADD a b\n":            true,
		"HSET m:1 cast \"Al, Bo, Cy\"\nHSET m:2 cast \"A, B, C\"\n": true,
		"Set the table\nAppend a note\n":                            false,
		"GET /index.html\nGET /about.html\n":                        false,
		"HELLO WORLD\nZIP CODE\nSET MENU\n":                         false,
	} {
		m, err := files.NewImporter(strings.NewReader(file), files.ImportOptions{Name: "seed.txt"})
		if err == nil {
			for _, recordErr := range m.Records() {
				err = recordErr
			}
		}
		bad, ok := errors.AsType[*files.InputError](err)
		if !ok {
			t.Fatalf("import of %q = %v, want a refusal", file, err)
		}
		if strings.Contains(bad.Reason, "Redis commands") != want || (len(bad.Suggestions) == 0) != want {
			t.Errorf("import of %q = %v with %v, want Redis named without suggestions: %t", file, bad, bad.Suggestions, want)
		}
	}
}

func TestRedisCLIFileThatPassesForTable(t *testing.T) {
	_, said := filetest.ImportSaying(t, "SET a \"x,y\"\nSET b \"z,w\"\n", files.ImportOptions{})
	if !strings.Contains(said, "Redis commands") || !strings.Contains(said, "(doubtful)") {
		t.Errorf("the import says %q, want a doubt that names Redis commands", said)
	}
}
