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
		`[{"id":{"a":"x","b":"y"}}]`:                            "--number",
		`[{"id":{"L":["x"]}}]`:                                  "--number",
		`[{"age":{"N":"36"}}]`:                                  "--number | --key age.N",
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

// jq and DuckDB write null for each field that a record lacks.
func TestNullIsMissingField(t *testing.T) {
	const commit = `{"rev":1,"time":"2026-11-21T08:00:00.000Z","author":"ann",`
	for file, want := range map[string]string{
		`{"key":"a","value":"1","cf":null}`:   "a=1",
		`{"key":"a","value":"1","cf":"null"}`: "null/a=1",

		`{"key":"a","key_b64":null,"value":"1","value_b64":null}`:       "a=1",
		`{"key":null,"key_b64":"YQ==","value":null,"value_b64":"MQ=="}`: "a=1",

		`{"key":"a","value_b64":null}`:              `error: "value_b64" is null`,
		`{"key_b64":null,"value":"1"}`:              `error: "key_b64" is null`,
		`{"key":"a","value":null,"value_b64":null}`: `error: "value" is null`,

		commit + `"op":"del","key":"a","value":null}`: "a=",
		commit + `"op":null,"key":null,"value":null}`: "",
	} {
		filetest.CheckImport(t, files.ImportOptions{}, file, want)
	}

	const table = `[{"id":"a","id_b64":null,"n":1},{"id":null,"id_b64":"Yg==","n":2}]`
	filetest.CheckImport(t, files.ImportOptions{Key: "id", Value: "n"}, table, "a=1 b=2")
}

func TestRevAndAuthorAsData(t *testing.T) {
	const change = `{"rev":2,"time":"2026-11-21T08:00:00.000Z","author":"ann","op":"set","key":"a","value":"1"}`
	const ownTime = `"time":"2026-11-21T08:00:00.000Z"`
	for _, c := range []struct{ file, want string }{
		{`{"rev":1,"author":"ann","title":"x"}`, "rev=1 author=ann title=x"},
		{`[{"rev":1,"author":"ann","title":"x"}]`, `error: no field "key"`},
		{change + `{"rev":3,"author":"ann","key":null,"value":"x"}`, `error: "key" is null`},
		{`{"rev":1,"author":"ann"}` + change, "a=1"},
		{`{"rev":1,"author":"ann","host":"x",` + ownTime + `}` + change, "a=1"},
		{change + `{"rev":1,"author":"ann","host":"x"}`, "a=1"},
	} {
		filetest.CheckImport(t, files.ImportOptions{}, c.file, c.want)
	}
}

func TestOnlyOwnLogsDelete(t *testing.T) {
	const ownTime, deleted, refused = `"time":"2026-11-21T08:00:00.000Z",`, "a=", `error: no field "value"`
	for fields, want := range map[string]string{
		ownTime + `"author":"ann",`:      deleted,
		ownTime + `"author":"",`:         deleted,
		ownTime + `"author_b64":"/w==",`: deleted,
		ownTime:                          deleted,

		``:                               refused,
		`"author":"ann",`:                refused,
		`"time":"2026-11-21T08:00:00Z",`: refused,
		ownTime + `"user":"ann",`:        refused,
	} {
		filetest.CheckImport(t, files.ImportOptions{}, `{"rev":7,`+fields+`"op":"del","key":"a"}`, want)
	}
}

func TestUnusableSelection(t *testing.T) {
	for file, want := range map[string]string{
		`{"a":[{"id":1,"n":2}],"b":[{"n":3}]}`:  "1=2",
		`{"a":[{"id":1}],"b":{"c":[{"id":2}]}}`: `error: "a" and "b.c" both have records; choose one with jq`,
		`{"id":"","n":1}`:                       "error: empty key",
		`{"id":1}`:                              `error: no field "n"`,
	} {
		filetest.CheckImport(t, files.ImportOptions{Key: "id", Value: "n"}, file, want)
	}

	const page = `{"items":[{"key":"a","value":"1"}]}` + "\n"
	filetest.CheckImport(t, files.ImportOptions{}, page+page, `error: the records are in the field "items"`)
}
