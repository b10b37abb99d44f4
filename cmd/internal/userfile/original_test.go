package userfile

import (
	"os"
	"testing"
)

func TestHasOtherFormat(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		name, content, keyColumn string
		want                     bool
	}{
		{"a.yaml", "a: 1\n", "", true},
		{"a.yaml.gz", "not compressed", "", true},
		{"a.yaml", "key,value\n", "", false},
		{"a.yaml", "{\"a\":1}\n{\"a\":2}\n", "", false},
		{"a.yaml", "{\"id\":1}\n", "id,year", false},
		{"a.yaml", "{\"id\":1}\n", "other", true},
		{"a.yaml", "{\"id\":1}\n", "\xff", true},
		{"a.yaml", "{\"id\": 1}\n", "id", true},
	} {
		if err := os.WriteFile(c.name, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := HasOtherFormat(c.name, true, c.keyColumn); got != c.want {
			t.Errorf("HasOtherFormat(%q, true, %q) with the content %q = %v, want %v", c.name, c.keyColumn, c.content, got, c.want)
		}
	}
}
