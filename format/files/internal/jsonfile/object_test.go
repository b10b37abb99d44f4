package jsonfile_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

func TestWrappedKeyIsSuggested(t *testing.T) {
	for file, want := range map[string]string{
		`{"Items":[{"n":{"N":"1"},"id":{"S":"u1"}}],"Count":1}`: "--key id.S | --number | --format jsonmap",
		`[{"id":{"N":"1"}},{"id":{"N":"2"}}]`:                   "--key id.N | --number",
		`[{"user_id":{"value":1}},{"user_id":{"value":2}}]`:     "--key user_id.value | --number",
		`[{"id":{"$oid":"5f"}}]`:                                "--key id | --number",
		`[{"id":{"S":"u1"}},{"id":{"S":"u1"}}]`:                 "--number",
		`[{"id":{"a":"x","b":"y"}}]`:                            "--number",
		`[{"id":{"L":["x"]}}]`:                                  "--number",
		`[{"age":{"N":"36"}}]`:                                  "--number",
	} {
		_, err := filetest.Imported(t, strings.NewReader(file), files.ImportOptions{})
		if got := filetest.Ways(err); got != want {
			t.Errorf("import of %s = %v with %q, want %q", file, err, got, want)
		}
	}
}

func TestWrappedKeyIsKept(t *testing.T) {
	const file = `[{"id":{"S":"u1"},"n":7}]`
	for _, c := range []struct{ key, want, advice string }{
		{"id", `{"S":"u1"}`, "(see --key id.S)"},
		{"id,n", `{"S"\:"u1"}:7`, "(see --key id.S,n)"},
		{"id.S", "u1", ""},
	} {
		records, said := filetest.ImportSaying(t, file, files.ImportOptions{Key: c.key})
		isAdvised := strings.Contains(said, c.advice) && strings.Contains(said, "see --key") == (c.advice != "")
		if got := string(records[0].Key); got != c.want || !isAdvised || strings.Contains(said, "(doubtful)") {
			t.Errorf("--key %s gives the key %s and says %q, want %s and the note %q", c.key, got, said, c.want, c.advice)
		}
	}
}
