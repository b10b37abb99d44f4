package acceptance

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestSemicolonInsideValueRunsNothing(t *testing.T) {
	for _, typed := range []string{
		"set dsn Server=db;Password=hunter2",
		"set a 1; set dsn Server=db;User Id=hunter2;",
		"SET pw abc;;hunter2",
		"set columns id;count;hunter2",
		"set cookie id=1; token=hunter2",
		"set point 1;-2",
		"set note milk; hunter2",
	} {
		got := strings.Replace(atPrompt(t, "mem:", typed, "count"), typed, "", 1)
		if !strings.Contains(got, "single quotes") || strings.Contains(got, "hunter2") || !strings.HasSuffix(got, "\n0\n") {
			t.Errorf("%s: want no keys, and a request for quotes without the value, got:\n%s", typed, got)
		}
	}
}

func TestSemicolonSeparatesCommands(t *testing.T) {
	for _, rest := range []string{
		"", ";", " get a", "get a", "GET a", "ls", "hget a b", "-q get a", "#note", "!true", "kvsh", "clear", ".tables", `\dt`, "exit",
	} {
		if got := atPrompt(t, "mem:", "set a 1;"+rest); !strings.Contains(got, "OK rev 1") {
			t.Errorf("set a 1;%s has not set the key:\n%s", rest, got)
		}
	}
}

func TestPromptExplainsLiteralKeys(t *testing.T) {
	const exact, only = "takes exact keys", "a space separates"
	for typed, want := range map[string]string{
		"exists u:*":                 exact,
		"exists a *:2":               exact,
		"set u:* 1":                  exact,
		"set -F on u:* 1":            exact,
		"mset c 1 u:* 1":             exact,
		"incr u:*":                   exact,
		"cp a u:*":                   exact,
		"begin; set u:* 1; commit":   exact,
		"exists v:*":                 "",
		"set v:* 1; set v:* 2":       "",
		"set --cf other u:* 1":       "",
		"set 'u:*' 1":                "",
		"set pw=hunter2 to=hunter2":  "",
		"mset pw=hunter2 to=hunter2": only,
		"set YWI= Y2Q=":              "",
		"set query a=1":              "",
	} {
		got := strings.Replace(atPrompt(t, "mem:", somePeople, typed), typed, "", 1)
		hasNote := strings.Contains(got, exact) || strings.Contains(got, only)
		if hasNote != (want != "") || !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: want the note %q, got:\n%s", typed, want, got)
		}
		if _, _, errs := invoke(t, somePeople+"\n"+typed, "mem:"); strings.Contains(errs, exact) {
			t.Errorf("%s in a script prints %q, want no note", typed, errs)
		}
	}
}

func TestNoteOnStarCausesNoConflict(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	got := atPrompt(t, db, somePeople, "begin; set 'u:*' 1", "!kvsh -q '"+db+"' mset u:0 x u:1 y", "commit")
	if !strings.Contains(got, "OK rev 3") {
		t.Errorf("the commit has failed beside a second writer:\n%s", got)
	}
}
