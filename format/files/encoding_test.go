package files_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

func TestStrayByteInUTF8(t *testing.T) {
	filler := strings.Repeat("# plain text\n", 20_000)
	for _, c := range []struct {
		name, key, file string
		isUTF8          bool
	}{
		{"t.csv", "id", "id,name\n1,José\n2,Nestl\xe9\n", true},
		{"t.csv", "id", "id,name\r1,José\r2,Nestl\xe9\r", true},
		{"t.csv", "", "id,name,city\n1,José,a\n2,Nestl\xe9,b\n", true}, // the key is the first problem
		{"t.csv", "", "key,value\n1,Nestl\xe9\n2,José\n", true},
		{"t.jsonl", "id", "{\"id\":\"José\"}\n{\"id\":\"Nestl\xe9\"}\n", true},
		{"t.json", "id", "[{\"id\":\"José\"},{\"id\":\"Nestl\xe9\"}]", true},
		{"t.yaml", "", "a: José\nb: Nestl\xe9\n", true},
		{"t.toml", "", "a = 'José'\nb = 'Nestl\xe9'\n", true},
		{"t.ini", "", "[s]\nb = Nestl\xe9\n" + filler + "a = José\n", true},

		{"t.csv", "id", "id,name\n1,Ada\n2,Nestl\xe9\n", false},
		{"t.csv", "id", "id,name\n1,José\n2,Nestl\xe9\n3,Zo\xeb\n", false},
		{"t.json", "id", "[{\"id\":\"José\"},{\"id\":\"Nestl\xe9\"},{\"id\":\"Zo\xeb\"}]", false},
	} {
		_, err := filetest.Imported(t, strings.NewReader(c.file), files.ImportOptions{Name: c.name, Key: c.key})
		if err == nil {
			t.Fatalf("import of %.80q = nil, want an error", c.file)
		}
		ways := filetest.Ways(err)
		asksForCorrection := strings.Count(err.Error(), "correct this line") == 1
		if strings.Contains(ways, "windows-1252") == c.isUTF8 || asksForCorrection != c.isUTF8 {
			t.Errorf("import of %.80q = %v with %q, want mostly UTF-8: %v", c.file, err, ways, c.isUTF8)
		}
	}
}
