package tab_test

import (
	"io"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/shell/tab"
	"kvsh/completions"
	"kvsh/engine"
	"kvsh/format/words"
)

// FuzzTab colors, hints at and completes a line, which it never runs.
func FuzzTab(f *testing.F) {
	noVariables := func(string) (string, bool) { return "", false }
	s := session.NewSession(terminal.Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, LookupEnv: noVariables})
	s.Settings.DB, s.Origin = dbpath.Memory, session.FromShell
	f.Cleanup(func() { _ = s.Close() })
	for _, key := range []string{"k:a", "k:b c", "é"} {
		_, err := s.DB.Update(f.Context(), func(tx engine.Tx) error { return tx.Set(key, []byte(`{"a":1,"l":[{"b":"x y"}]}`)) })
		if err != nil {
			f.Fatal(err)
		}
	}
	root := tab.CompletionRoot(s, cmd.NewRoot)
	for _, line := range []string{
		`get k:a --field l.`, `list k:* -w 'a=1 and l.`, `list -w "l.b in (x,`, `list --sort=-a --fields a,b`, `set k:a `,
		`log 2..`, `.mode j`, `help wh`, `config h`, `HGET "k:b `, `snapshot sav`, `sum a --by `, `kvsh undo --rev `,
	} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		for _, name := range []string{"bash", "zsh", "fish"} {
			completions.Split(name, line, s.Getenv)
		}
		before, word, start, _ := words.At(line)
		if start < 0 || start > len(line) {
			t.Fatalf("the last word of %q starts at %d", line, start)
		}
		tab.Classify(root, append(before, word))
		tab.HintAfter(root, line)
		if strings.Contains(strings.Join(before, "")+word, "/") { // Stay away from URLs and other directories.
			return
		}
		if find := tab.Complete(s, root, line); find != nil {
			find(t.Context())
		}
	})
}
