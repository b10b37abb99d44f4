package userfile

import (
	"os"
	"testing"

	"kvsh/format/files"
)

func TestHasOtherFormat(t *testing.T) {
	t.Chdir(t.TempDir())
	table := func(f files.Format, keyColumn string) Export {
		return Export{Format: f, IsTable: true, KeyColumn: keyColumn}
	}
	env := Export{Format: files.Env}
	for _, c := range []struct {
		name, content string
		next          Export
		want          bool
	}{
		{"a.yaml", "a: 1\n", table(files.JSONL, ""), true},
		{"a.yaml.gz", "not compressed", table(files.JSONL, ""), true},
		{"a.yaml", "key,value\n", table(files.JSONL, ""), false},
		{"a.yaml", "{\"a\":1}\n{\"a\":2}\n", table(files.JSONL, ""), false},
		{"a.yaml", "{\"id\":1}\n", table(files.JSONL, "id,year"), false},
		{"a.yaml", "{\"id\":1}\n", table(files.JSONL, "other"), true},
		{"a.yaml", "{\"id\":1}\n", table(files.JSONL, "\xff"), true},
		{"a.yaml", "{\"id\": 1}\n", table(files.JSONL, "id"), true},
		{"a.ini", "a='it'\\''s'\nb='1\n2'\n", env, false},
		{"a.toml", "a='1'\n[db]\n", env, true},
		{"a.properties", "a=1\n", env, true},
		{"a.xls", "\ufeff'id,name\n1,a\n", table(files.Sheet, "id"), false},
		{"a.xls", "name,id\n", table(files.CSV, "id"), false},
		{"a.yaml", "id: 1\n", table(files.CSV, "id"), true},
		{"a.xls", "name\tcity\n", table(files.TSV, ""), false},
		{"a.yaml", "hosts: a, b\n", table(files.CSV, ""), true},
		{"a.yaml", "hosts:\n", table(files.CSV, ""), true},
		{"a.md", "# Notes\n", table(files.CSV, ""), true},
		{"a.xlsx", "PK\x03\x04\n", table(files.CSV, ""), true},
	} {
		if err := os.WriteFile(c.name, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := HasOtherFormat(c.name, c.next); got != c.want {
			t.Errorf("HasOtherFormat(%q, %+v) with the content %q = %v, want %v", c.name, c.next, c.content, got, c.want)
		}
	}
}
