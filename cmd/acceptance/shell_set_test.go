package acceptance

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var acknowledgement = regexp.MustCompile(`\n?OK rev \d+$`)

func TestSetCommentsOnFields(t *testing.T) {
	const record = `{"pw":"tulip","EYE":"Blue","ID":7,"address":{"city":"Oslo","zip":"0150"},"tags":["a"]}`
	long := strings.Repeat("long", 12)
	dir := fill(t, "set other 1")
	for file, text := range map[string]string{"script": "set k {}\n", "value": "{}"} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	term := shellIn(t, dir, "t.kv")
	for _, c := range []struct{ old, line, want string }{
		{record, `set k {"EYE":"Red"}`, "fields removed: pw, ID, address and 1 more"},
		{record, `set k revoked`, "fields removed: pw, EYE, ID and 2 more"},
		{record, `set k {"pw":0,"EYE":0,"ID":0,"address":{"zip":0},"tags":[]}`, "fields removed: address.city"},
		{record, `set -F address --parse k {"city":"Rome"}`, "fields removed: address.zip"},
		{`{"a":1,"a":2,"\u0062":3,"":4,"\u001b[2J":5}`, `set k {"b":1}`, `fields removed: a, "", \x1b[2J`},
		{"\ufeff" + `{"a":1}`, `set k {}`, "fields removed: a"},
		{`{"` + long + `1":1,"` + long + `2":2}`, `set k {}`, "fields removed: " + long[:39] + "… and 1 more"},
		{`{"a":1}`, `set k {"b":2,"a":3}`, ""},
		{`{"a":1,`, `set k {}`, ""},
		{`[{"a":1}]`, `set k []`, ""},
		{record, `set -q k {}`, ""},
		{record, `.read script`, ""},
		{record, `!kvsh set k {}`, ""},
		{record, `begin; set k {}; commit`, "queued"},

		{record, `set -F Eye k Green`, `"Eye" is a new field; did you mean "EYE"?`},
		{record, `set -F address.ctiy k Rome`, `"address.ctiy" is a new field; did you mean "address.city"?`},
		{record, `set -F adress.city k Rome`, `"adress.city" is a new field; did you mean "address.city"?`},
		{record, `set --append -F Tags k b`, `"Tags" is a new field; did you mean "tags"?`},
		{record, `set -F .Eye k Green`, ""},
		{record, `set -F phone.home k 555`, ""},
		{record, `set -q -F Eye k Green`, ""},
		{`{"Eye":"a","EYE":"b"}`, `set -F Eye k Green`, ""},
	} {
		invoke(t, c.old, filepath.Join(dir, "t.kv"), "set", "-i", "k")
		if _, got := answer(term, c.line); acknowledgement.ReplaceAllString(got, "") != c.want {
			t.Errorf("over %s, %s prints\n%s\nwant\n%s", c.old, c.line, got, c.want)
		}
	}
	for _, line := range []string{"set --if-absent k {}", "set --dry-run k {}", "set --secret --file value k"} {
		if _, got := answer(term, line); strings.Contains(got, "fields removed") {
			t.Errorf("%s prints\n%s\nwant no names of fields", line, got)
		}
	}
	if strings.Contains(term.Output(), "tulip") {
		t.Error("set has shown the old password")
	}
}

func TestSetInTransactionReadsNothing(t *testing.T) {
	dir := fill(t, `set k {"a":1}`)
	term := shellIn(t, dir, "t.kv")
	do(t, term, "begin; set k {}", "queued")
	invoke(t, "", filepath.Join(dir, "t.kv"), "set", "k", "theirs")
	wantAnswer(t, term, "commit", "OK rev 3")
}

// Looking for removed fields does not keep set from replacing a value that cannot be read. A set
// that depends on the old value fails instead.
func TestSetReplacesDamagedValueAtPrompt(t *testing.T) {
	dir := fill(t, `set k {"a":"`+strings.Repeat("x", 10_000)+`"}; compact`)
	db := filepath.Join(dir, "t.kv")
	tables, err := filepath.Glob(filepath.Join(db, "tables", "*.kvt"))
	if err != nil || len(tables) != 1 {
		t.Fatalf("tables: %q, %v", tables, err)
	}
	term := shellIn(t, dir, "t.kv")
	table, err := os.OpenFile(tables[0], os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer table.Close()
	if _, err := table.WriteAt([]byte("damage"), 5000); err != nil {
		t.Fatal(err)
	}
	if _, got := answer(term, "get k"); !strings.Contains(got, "checksum") {
		t.Fatalf("get prints %q, want an error about damage", got)
	}
	for _, line := range []string{"set -F b k 1", "set --append k x", "set --if-absent k x"} {
		if _, got := answer(term, line); !strings.Contains(got, "checksum") {
			t.Fatalf("%s prints %q, want an error about damage", line, got)
		}
	}
	wantAnswer(t, term, "set k {}", "OK rev 2")
}
