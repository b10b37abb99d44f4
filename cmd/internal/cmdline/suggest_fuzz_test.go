package cmdline_test

import (
	"io"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
)

// FuzzSuggestions looks for corrections of a line, which it never runs. They must leave it intact.
func FuzzSuggestions(f *testing.F) {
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
	s.OutTerminal = true
	root := cmd.NewRoot(s, nil)
	for _, line := range []string{
		`SET a b EX 5 NX`, `hset h a 1`, `scan 0 match a* count 5`, `select a from t where b='x' order by a limit 3`, `a = b c`,
		`lsit -v`, `expire a 5`, `get a --prefix`, `list where a > 1`, `snapshot sav`, `del k:* # x`, `incrby a -1`, `k:b c`,
	} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "/") { // Stay away from URLs and other directories.
			return
		}
		line := strings.Split(text, " ") // Two spaces make an empty word.
		cmdline.FlagsFirst(root, line)
		translated := cmdline.Translate(root, line, cmdline.IsCommand)
		unknown := cmdline.UnknownFirst(s, root, line[0], line[1:])
		for _, err := range []error{unknown, exit.Usagef("wrong"), engine.ErrNotFound} {
			cmdline.Meant(root, translated, cmdline.Typed{FirstWord: line[0]}, err)
		}
		_ = cmdline.SuggestQuotedValue(exit.Usagef("wrong"), line[1:], false)
		_ = cmdline.SuggestQuotedComment(root, line, "#x", exit.Usagef("wrong"))
		_ = s.DB.View(t.Context(), func(tx engine.Tx) error { return cmdline.SuggestSimilarKey(s, tx, line, engine.ErrNotFound) })
		if got := strings.Join(line, " "); got != text {
			t.Fatalf("the suggestions have changed %q to %q", text, got)
		}
	})
}
