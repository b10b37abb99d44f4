package jsonfile_test

import (
	"fmt"
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
	"kvsh/format/files/internal/jsonfile"
)

// The names of one object must not leak into the next, whatever part of them the two have in common.
func TestChangingFieldNames(t *testing.T) {
	const first = `{"id":0,"a":1,"b":2}` + "\n"
	for _, c := range []struct{ object, want string }{
		{`{"id":1,"a":3,"b":[ 4 ]}`, `{"a":3,"b":[4]}`},
		{`{"id":1,"b":3,"a":4}`, `{"b":3,"a":4}`},
		{`{"b":3,"a":4,"id":1}`, `{"b":3,"a":4}`},
		{`{"id":1,"\u0061":3,"":4,"c\"":5}`, `{"a":3,"":4,"c\"":5}`},
		{`{"id":1}`, `{}`},
		{`{"id":1,"b":3,"b":4}`, `two fields are named "b"`},
		{`{"id":1,"a":3,"b":4,"\u0061":5}`, `two fields are named "a"`},
		{`{"a":3,"a":4,"id":1}`, `two fields are named "a"`},
	} {
		m, err := files.NewImporter(strings.NewReader(first+first+c.object+"\n"+c.object+"\n"), files.ImportOptions{Format: files.JSONL, Key: "id"})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for r, err := range m.Records() {
			if err != nil {
				r.Value = []byte(err.(*files.InputError).Reason)
			}
			got = append(got, string(r.Value))
		}
		if len(got) < 3 || got[2] != c.want || got[len(got)-1] != c.want {
			t.Errorf("import of %s = %q, want %q after the first two", c.object, got, c.want)
		}
	}
}

func TestJSONMap(t *testing.T) {
	for file, want := range map[string]string{
		`{"key":"a","value":1.10,"id":1234567890123456789}`: "key=a value=1.10 id=1234567890123456789",
		`{"kvsh":"end","a":null,"b":[{"c":null},],}`:        `kvsh=end a= b=[{"c":null}]`,
		`{"a":1} {"a":2}`: "error: a single object",
		`"a"`:             "error: a single object",
		`[]`:              "error: a single object",
	} {
		filetest.CheckImport(t, files.ImportOptions{Format: files.JSONMap}, file, want)
	}
	filetest.CheckImport(t, files.ImportOptions{}, `{"data":null,"error":"x"}`, `error: "data" is null`)

	filetest.CheckImport(t, files.ImportOptions{Format: files.JSONMap, Key: "id"}, `{"id":1}`, "error: takes no --key")

	records, said := filetest.ImportSaying(t, `{"key":"a","value":"1","host":"db"}`, files.ImportOptions{})
	if filetest.Show(records) != "a=1" || !strings.Contains(said, "--format jsonmap") {
		t.Errorf("import of a record that may be a map = %s, %q, want a=1 and a mention of jsonmap", filetest.Show(records), said)
	}
}

func TestJSONComments(t *testing.T) {
	atLimit := `{"a":1,` + strings.Repeat("\n", jsonfile.MaxCommentedSize-len(`{"a":1,}`)) + "}"
	for file, want := range map[string]string{
		"// \"one\n{\"u\":\"http://x/*y*/,}\\\\\", /* } */ \"l\":[1, // two\n],}\n// end": `u=http://x/*y*/,}\ l=[1]`,
		"//srv/a,1\n//srv/b,2\n":                                   "//srv/a=1 //srv/b=2",
		"{\n/* a\nb */ \"a\": x}":                                  "error: data:3: bad JSON",
		"{\"key\":1,\"value\":1}\n/* x\n{\"key\":2,\"value\":1}\n": "error: a /* without a */",
		atLimit:        "a=1",
		atLimit + "\n": "error: up to 2 MiB",
	} {
		filetest.CheckImport(t, files.ImportOptions{}, file, want)
	}
}

// kvsh 0.1.0 wrote this export. Unlike later releases, it escaped the joiner in an emoji.
func TestChecksumWithOtherEscapes(t *testing.T) {
	const file = `{"kvsh":"export","version":1,"database":"o.kv","rev":1,"time":"2027-01-02T01:57:29.433Z"}
{"key":"bio","value":"coder 👩\u200d💻","rev":1,"time":"2027-01-02T01:57:29.409Z"}
{"kvsh":"end","count":1,"checksum":"930dcbc5"}
`
	const want = "bio=coder 👩\u200d💻"
	var o files.ImportOptions
	filetest.CheckImport(t, o, file, want)
	filetest.CheckImport(t, o, file+file, want+" "+want)
	filetest.CheckImport(t, o, strings.ReplaceAll(file, "\n", "\r\n"), want)
	filetest.CheckImport(t, o, strings.ReplaceAll(file, "coder", "cider"), "error: checksum mismatch")
}

func TestFraming(t *testing.T) {
	const (
		header  = `{"kvsh":"export","version":1}` + "\n"
		trailer = `{"kvsh":"end","count":0,"checksum":"00000000"}`
		record  = `{"key":"a","value":"1"}` + "\n"
	)
	for _, c := range []struct{ file, want string }{
		{"```json\n" + record + "```\n", "a=1"},
		{"[" + record, "error: the array is cut off"},
		{header + trailer, "error: no line feed after the end record"},
		{header + trailer + "\n" + trailer + "\n", "error: an end record without a header"},
		{header + trailer + "\n" + record, "error: an object after the end record"},
		{header + header, "error: a header after the first line"},
	} {
		filetest.CheckImport(t, files.ImportOptions{Format: files.JSONL}, c.file, c.want)
	}
}

func TestRepeatedNameInLargeObject(t *testing.T) {
	start := `{"id":1`
	for i := range 40 {
		start += fmt.Sprintf(`,"f%d":0`, i)
	}
	for _, name := range []string{"f0", "f31", "f39"} {
		file := start + "}\n" + start + `,"new":0,"` + name + `":0}` + "\n"
		filetest.CheckImport(t, files.ImportOptions{Format: files.JSONL, Key: "id"}, file, `error: two fields are named "`+name+`"`)
	}
}

func TestBadEscapeShowsNoValue(t *testing.T) {
	for _, value := range []string{`\uncle`, `\ud83d\uncle`} {
		_, err := filetest.Imported(t, strings.NewReader(`{"key":"pw","value":"`+value+`"}`+"\n"), files.ImportOptions{Format: files.JSONL})
		if err == nil || !strings.Contains(err.Error(), "invalid escape sequence") || strings.Contains(err.Error(), "ncle") {
			t.Errorf("import of %s = %v, want an error without the text", value, err)
		}
	}
}
