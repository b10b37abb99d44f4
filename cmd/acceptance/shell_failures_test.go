package acceptance

import (
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/terminal"
)

// At the prompt, a command that could not do its work ends the line, and an answer does not.
func TestPromptEndsLineAtFailure(t *testing.T) {
	for first, wantsEnd := range map[string]bool{
		"cp usr:1 old":                  true,
		"mv usr:1 old":                  true,
		"get --at 99 user:1":            true,
		"edit user:1 -- false":          true,
		"cp --ignore-missing usr:1 old": false,
		"get usr:1":                     false,
		"del usr:1":                     false,
	} {
		_, db := readable(t)
		got := atPrompt(t, db, "set user:1 Ada", first+"; del user:1")
		code, _, _ := invoke(t, "", db, "exists", "user:1")
		if hasEnded := code == exit.Yes; hasEnded != wantsEnd {
			t.Errorf("%s has ended the line: %v, want %v\n%s", first, hasEnded, wantsEnd, got)
		}
	}
}

func TestPromptRefusesAtomic(t *testing.T) {
	_, db := readable(t)
	var said strings.Builder
	streams := terminal.Streams{
		In: strings.NewReader("set typed 1\n"), InTerminal: true,
		Out: &said, Err: &said, LookupEnv: noVariables,
	}
	code := cmd.Run(t.Context(), []string{db, "--atomic"}, streams)
	if found, _, _ := invoke(t, "", db, "exists", "typed"); code != exit.Usage || found != exit.No {
		t.Errorf("--atomic at the prompt = status %d, and exists = %d, want 2 and 1:\n%s", code, found, &said)
	}
}
