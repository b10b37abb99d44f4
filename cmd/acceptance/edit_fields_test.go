package acceptance

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/session"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// editableRecords are values in which every path of editablePaths can be set. %s is a padding.
var editableRecords = []string{
	`{"pad":"%s"}`,
	`{"g":1,"a":"x","db":{"host":"h"},"pad":"%s"}`,
	"\ufeff" + `{ "g" : 1.0, "pad" : "%s", "a" : null, "db" : null }` + "\n",
	"{\n\t\"a\": \"1\",\n\t\"pad\": \"%s\",\n\t\"\\u0061\": \"x\",\n\t\"g\": 2\n}",
	`{"db.host":"flat","x=y":"é","g":1,"price":1.50,"pad":"%s"}`,
}

var editablePaths = []string{"a", ".a", "new", "db.host", "db.x.y", `"x=y"`, `"db.host"`, "é"}

// A few records go into the log. Many are edited on all cores, and go into new tables.
func TestLawEditSetEqualsSetField(t *testing.T) {
	for name, size := range map[string]struct{ rounds, records, padding int }{"few": {40, 12, 1}, "many": {4, 300, 30_000}} {
		t.Run(name, func(t *testing.T) {
			search.Rounds(t, size.rounds, func(t *testing.T, r *rand.Rand) {
				t.Chdir(testenv.MemoryDir(t))
				s := silentPrompt("set.kv")
				defer s.Close()
				fillWithRecords(t, r, s, size.records, strings.Repeat("p", size.padding))
				succeed(t, "edit.kv", "restore", "set.kv")
				compareEditWithSet(t, r, s)
			})
		})
	}
}

func fillWithRecords(t *testing.T, r *rand.Rand, s *session.Session, n int, padding string) {
	lines := [][]string{{"begin"}}
	for i := range n {
		expiry := oneOf(r, nil, []string{"--expires-at", fmt.Sprintf("%d-01-01", 2090+r.IntN(9))})
		record := fmt.Sprintf(editableRecords[(i+r.IntN(2))%len(editableRecords)], padding)
		lines = append(lines, slices.Concat([]string{"set"}, expiry, []string{fmt.Sprint("r:", i), record}))
	}
	if r.IntN(4) == 0 {
		lines = append(lines, []string{"set", "r:9", oneOf(r, `{"g":1,"a":true,"db":"text"}`, "text", "7")})
	}
	if err := runAll(t, s, append(lines, []string{"commit"})); err != nil {
		t.Fatal(err)
	}
}

func runAll(t *testing.T, s *session.Session, lines [][]string) error {
	for _, line := range lines {
		if err := runLine(t.Context(), s, line); err != nil {
			return err
		}
	}
	return nil
}

// compareEditWithSet runs a random edit on edit.kv, and the same changes with set -F and del -F on
// the database of s, which is set.kv.
func compareEditWithSet(t *testing.T, r *rand.Rand, s *session.Session) {
	selection := oneOf(r, []string{"--prefix", "r:"}, []string{"-w", "g=1"}, []string{"--from", "r:2", "--reverse", "-n", "100"})
	keys := strings.Fields(succeed(t, slices.Concat([]string{"set.kv", "list"}, selection)...))
	if r.IntN(4) == 0 {
		selection = keys
	}
	parse := oneOf(r, nil, []string{"--parse"})

	// The first change is a set, because del -F would skip a value that is no record.
	edit := slices.Concat([]string{"edit.kv", "edit", "-y"}, selection, parse)
	lines := [][]string{{"begin"}}
	for i := range 1 + r.IntN(3) {
		path, value := oneOf(r, editablePaths...), oneOf(r, `"x"`, `"a=b, c"`, "5", ` [1, "\n"] `, "null")
		change := []string{"--set", path + "=" + value}
		line := func(key string) []string {
			return slices.Concat([]string{"set", "-F", path}, parse, []string{key, value})
		}
		if i > 0 && r.IntN(3) == 0 {
			change = []string{"--unset", path}
			line = func(key string) []string { return []string{"del", "--ignore-missing", "-F", path, key} }
		}
		edit = append(edit, change...)
		for _, key := range keys {
			lines = append(lines, line(key))
		}
	}

	before := succeed(t, "edit.kv", "hash")
	wantCode := exit.Status(runAll(t, s, append(lines, []string{"commit"})))
	code, _, errs := invoke(t, "", edit...)
	if code != wantCode {
		t.Fatalf("%q = %d, %s, want the status %d of set -F", edit, code, errs, wantCode)
	}
	if code != exit.Yes && succeed(t, "edit.kv", "hash") != before {
		t.Errorf("%q has failed, but has changed the database", edit)
	}
	if succeed(t, "edit.kv", "hash") != succeed(t, "set.kv", "hash") {
		t.Errorf("%q and set -F give different values or TTLs", edit)
	}
}

func TestEditAsksAsDelDoes(t *testing.T) {
	t.Chdir(t.TempDir())
	succeed(t, "t.kv", "mset", "u:1", "{}", "u:2", "{}")
	succeed(t, "t.kv", "snapshot", "save", "t.kvs")
	succeed(t, "t.kv", "del", "u:2")

	s, _, errs := testSession(t)
	s.Settings.DB = "t.kv"
	meanwhile := [][]string{{"restore", "-y", "--replace", "t.kvs"}, {"mset", "u:2", `{"b":1}`, "u:3", "{}"}}
	var questions []string
	s.AskUser = func(question string) (string, error) {
		succeed(t, append([]string{"t.kv"}, meanwhile[len(questions)]...)...)
		questions = append(questions, question)
		return "y", nil
	}
	if err := runLine(t.Context(), s, strings.Fields("edit --prefix u: --set a=1")); err != nil {
		t.Fatal(err)
	}

	if len(questions) != 2 || !strings.HasPrefix(questions[1], "edit 2 keys with prefix u:") {
		t.Errorf("edit asks %q, want a second question after the restore", questions)
	}
	if got, want := succeed(t, "t.kv", "get", "u:1", "u:2", "u:3"), "{\"a\":\"1\"}\n{\"b\":1}\n{}\n"; got != want {
		t.Errorf("edit leaves %q, want %q", got, want)
	}
	if !strings.Contains(errs.String(), "2 keys changed after the confirmation prompt and were not edited") {
		t.Errorf("edit says %q, want a note about the spared keys", errs)
	}
}

// A write that lands while edit prepares its tables is not lost, and the edit covers it.
func TestLargeEditKeepsAConcurrentWrite(t *testing.T) {
	t.Chdir(testenv.MemoryDir(t))
	writeJobs(t, "jobs.csv", 50_000, "open")
	succeed(t, "a.kv", "import", "--key", "id", "jobs.csv")

	isChanged := false
	runStepping(t, "a.kv", "edit -y --prefix job: --set owner=ada", func(int) {
		if tables, _ := filepath.Glob("a.kv/tables/*.tmp"); len(tables) > 0 && !isChanged {
			code, _, _ := invoke(t, "", "a.kv", "mset", "job:1", `{"status":"done"}`, "job:new", "{}")
			isChanged = code == exit.Yes
		}
	})
	got, want := succeed(t, "a.kv", "get", "--default", "none", "job:1", "job:new"), `{"status":"done","owner":"ada"}`+"\n"+`{"owner":"ada"}`+"\n"
	if got != want {
		t.Errorf("edit leaves %q (the second writer has committed: %v), want %q", got, isChanged, want)
	}
}

// The question about a limited selection outlasts the table that the keys were read from.
func TestLimitedEditAfterCompaction(t *testing.T) {
	t.Chdir(t.TempDir())
	succeed(t, "t.kv", "mset", "a", "{}", "b", "{}", "c", "{}")
	succeed(t, "t.kv", "compact")

	s, _, _ := testSession(t)
	s.Settings.DB = "t.kv"
	s.AskUser = func(string) (string, error) {
		succeed(t, "t.kv", "set", "z", "{}")
		succeed(t, "t.kv", "compact")
		return "y", nil
	}
	if err := runLine(t.Context(), s, strings.Fields("edit --limit 2 --set x=1")); err != nil {
		t.Fatal(err)
	}
	if got := succeed(t, "t.kv", "list", "-w", "x=1"); got != "a\nb\n" {
		t.Errorf("edit has changed %q, want a and b", got)
	}
}
