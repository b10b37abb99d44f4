package acceptance

import (
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/repl/screentest"
)

// KVSH_STRICT is for scripts. The prompt and its programs are strict only on request.
func TestPromptIgnoresStrictVariable(t *testing.T) {
	p := shellProcess(t)
	p.Dir, p.Args, p.Env = t.TempDir(), []string{p.Args[0], "new.kv"}, append(p.Env, "KVSH_STRICT=1")
	term := screentest.Start(t, 80, 24, p)
	term.WaitLine("new.kv> |")

	for _, step := range []struct{ line, want string }{
		{"set motd hello", "OK rev 1"},
		{"count | sh -c 'echo pipe$KVSH_STRICT'", "pipe0"},
		{"count --strict | sh -c 'echo pipe$KVSH_STRICT'", "pipe1"},
		{".set strict on; set motd ''", "refused in strict mode"},
		{"get nothing; set late 1", "not run: set late 1"},
		{"!echo program$KVSH_STRICT", "program1"},
	} {
		term.Finish(step.line + "\r")
		if screen := term.WaitLine("new.kv> |").String(); !strings.Contains(screen, step.want) {
			t.Errorf("after %q, the screen lacks %q:\n%s", step.line, step.want, screen)
		}
	}
}

// A strict undo never reverts the write of another author, even if that arrives after the check.
func TestStrictUndoBesideAWriter(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.kv")
	other, err := local.Open(path, local.Options{Author: "other"})
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()

	for i := range 40 {
		invoke(t, "", path, "incr", "mine")

		// The other writer holds the lock until the undo has probably chosen its revision.
		var undo sync.WaitGroup
		err := other.Update(t.Context(), func(tx engine.Tx) error {
			undo.Go(func() {
				if status, _, errs := invoke(t, "", path, "--strict", "undo"); status != exit.Yes && status != exit.Refused {
					t.Errorf("undo = %d: %s", status, errs)
				}
			})
			for range i % 8 {
				invoke(t, "", path, "log")
			}
			return tx.Set("theirs", []byte{byte(i)})
		})
		undo.Wait()
		if err != nil {
			t.Fatal(err)
		}

		if _, got, _ := invoke(t, "", path, "get", "theirs"); got != string([]byte{byte(i)}) {
			t.Fatalf("round %d: theirs = %q, so the undo has reverted it", i, got)
		}
	}
}
