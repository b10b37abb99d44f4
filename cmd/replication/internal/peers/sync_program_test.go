package peers

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/scripts/testenv"
)

func TestSyncExplainsAProgramThatDoesNotAnswer(t *testing.T) {
	testenv.Widen(t, &closeGrace)

	// The stand-in for ssh is the only program in PATH.
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	if err := os.WriteFile(filepath.Join(bin, "ssh"), []byte("#!/bin/sh\neval \"$SSH_SCRIPT\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct{ program, script, wantHint string }{
		{"ssh desk kvsh a.kv", "exit 9", "sync -- ssh desk ./kvsh a.kv"},
		{"ssh desk other", "exit 9", "the program must run"},
		{"ssh desk kvsh a.kv", "echo Welcome to this machine; exec >&-; while read -r x; do :; done; exit 9", loginScriptHint},
	} {
		t.Setenv("SSH_SCRIPT", test.script)
		s := newSync(t, strings.Fields("-- "+test.program)...)
		err := s.WithProgram(t.Context(), strings.Fields(test.program))
		explained, ok := errors.AsType[*exit.Error](err)
		if !ok || explained.Code != 9 {
			t.Fatalf("%+v: WithProgram = %v, want exit status 9", test, err)
		}
		if hint := fmt.Sprint(explained.Hint); !strings.Contains(hint, test.wantHint) {
			t.Errorf("%+v: the hint is %s", test, hint)
		}
	}
}
