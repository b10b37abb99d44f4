package shell_test

import (
	"io"
	"os"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/shell"
	"kvsh/cmd/internal/shell/tab"
	"kvsh/format/words"
	"kvsh/repl"
)

// typeAtPrompt runs lines at the prompt of a new database, in a new directory whose folder "home"
// is HOME. It returns the session and everything that was printed.
func typeAtPrompt(t *testing.T, lines string) (*session.Session, string) {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := os.Mkdir("home", 0o700); err != nil {
		t.Fatal(err)
	}

	var out strings.Builder
	environment := func(name string) (string, bool) { return map[string]string{"HOME": "home"}[name], name == "HOME" }
	s := session.NewSession(terminal.Streams{In: strings.NewReader(""), Out: &out, Err: &out, LookupEnv: environment})
	t.Cleanup(func() { s.Close() })
	s.Settings.DB = "t.kv"
	s.Origin = session.FromShell

	editor := repl.NewPlainEditor(strings.NewReader(lines+"\n"), io.Discard, os.Interrupt)
	defer editor.Close()
	loop := (&shell.Runner{Tree: cmd.NewRoot}).Loop(t.Context(), s, editor)
	if err := loop.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s, out.String()
}

func TestPromptRefusesLikelyMistakes(t *testing.T) {
	for lines, want := range map[string]string{
		"list -w age > 30":        `list -w "age > 30"`,
		"list -w age >=30":        `list -w "age >= 30"`,
		"set k a >> b":            `set k "a >> b"`,
		".open b.kv > f":          ".open prints no data for >",
		"set k a;b":               "';' is not followed by a command",
		"set k a; charset=utf-8":  "';' is not followed by a command",
		"set k 'a';b":             "unknown command",
		"list | set k v":          `"set" after | would be run by sh`,
		"begin\nlist | echo kvsh": "would ignore this shell's transaction",
		"kvsh -c count":           `start it with "!kvsh"`,
		"$ true":                  `start it with "!true"`,
		"true > f":                `start it with "!true"`,
	} {
		if _, got := typeAtPrompt(t, lines); !strings.Contains(got, want) {
			t.Errorf("%q printed %q, want %q", lines, got, want)
		}
	}
}

func TestOnlyLinesOfFlagsStopAPaste(t *testing.T) {
	const del = "del -y --prefix o:\n"
	for source, want := range map[string]string{
		del + "  --where status=done":             "line 2 ",
		del + "\t-w a=1 | wc -l\ncount":           "line 2 ",
		del + "--wher a=1":                        "line 2 ",
		del + "\n# why\n-- why\n--dry-run":        "line 5 ",
		del + "--help":                            "line 2 ",
		"del -y -w a=1;\r\n--prefix log":          "line 2 ",
		"$ kvsh b.kv del -y -w a=1\n--prefix log": "line 2 ",
		"set a 'b\nc'\n--if-absent":               "line 3 ",
		"list | xargs kvsh del\n--dry-run":        "line 2 ",

		del + "--cf drafts set q 2":         "",
		del + "--cf drafts HSET h a b":      "",
		del + "-y log":                      "",
		del + "--help del":                  "",
		del + "-- the end":                  "",
		del + "-- the end; --really":        "",
		".set timer on\n--cf drafts get q":  "",
		"!true\n--json list":                "",
		"set a 'b\n--c'":                    "",
		"--where a=1\ncount":                "",
		"list\n--help":                      "",
		"ttl a\n-h":                         "",
		"set a 1\n--help":                   "",
		"mset a 1\n--help":                  "",
		"del --dry-run --prefix o:\n--help": "",
	} {
		commands, err := words.Split(nil, source, words.ShellGrammar)
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		s := session.NewSession(terminal.Streams{Out: &out, Err: &out, LookupEnv: func(string) (string, bool) { return "", false }})
		accepted := shell.AcceptLineBreaks(&shell.Runner{Tree: cmd.NewRoot}, s, source, commands)
		if accepted != (want == "") || !strings.Contains(out.String(), want) {
			t.Errorf("acceptLineBreaks(%q) = %v and printed %q, want %q", source, accepted, out.String(), want)
		}
	}
}

func TestPromptExpandsHomeOnlyInPaths(t *testing.T) {
	for lines, want := range map[string]bool{
		".read ~/x":             true,
		"import ~/x":            true,
		"set k --file ~/x":      true,
		"set --file=~/x k":      true,
		"lock l -- ~/x":         true,
		"kvsh set k ~/x\nget k": true,
		"set k ~/x\nget k":      false,
		"import '~/x'":          false,
	} {
		if _, got := typeAtPrompt(t, "set a 1\n"+lines); strings.Contains(got, "home/x") != want {
			t.Errorf("%q printed %q, want the home directory: %v", lines, got, want)
		}
	}
}

func TestTabOffersTheValueToEdit(t *testing.T) {
	s, _ := typeAtPrompt(t, `set k '{"a":1}' --ttl 1h; begin; set queued 2`)
	root := tab.CompletionRoot(s, cmd.NewRoot)
	for line, want := range map[string]string{
		"set k ":          `{"a":1} --keep-ttl`,
		"set --ttl 2h k ": `{"a":1}`,
		"set -F a k ":     "1",
		"set queued ":     "2",
		"set --append k ": "",
		"set missing ":    "",
	} {
		got := ""
		for _, c := range tab.Complete(s, root, line)(t.Context()).Candidates {
			got += c.Text + c.Suffix
		}
		if got != want {
			t.Errorf("Complete(%q) = %q, want %q", line, got, want)
		}
	}
}
