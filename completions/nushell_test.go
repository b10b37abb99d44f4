package completions

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/scripts/testenv"
)

// The snippet is called as nushell calls it: with a list until 0.115, and with a record since 0.116.
func TestNushellSnippet(t *testing.T) {
	nu, bin := testenv.Need(t, "nu"), t.TempDir()
	const kvsh = "#!/bin/sh\nprintf '%s\\n' \"kvsh-$2\" :4\n"
	if err := os.WriteFile(filepath.Join(bin, "kvsh"), []byte(kvsh), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	for _, c := range []struct{ other, input, want string }{
		{`null`, `[kvsh ge]`, "kvsh-ge"},
		{`null`, `{command: [kvsh ge]}`, "kvsh-ge"},
		{`{|spans| [{value: $spans.1}] }`, `[git ch]`, "ch"},
		{`{|spans: list<string>| [{value: $spans.1}] }`, `{command: [git ch]}`, "ch"},
		{`{|spans| [{value: ($spans | to nuon)}] }`, `{command: [git ch]}`, "[git, ch]"},
		{`{|place| [{value: $place.command.1}] }`, `{command: [git ch]}`, "ch"},
		{`{ |buffer, token: record| [{value: ($buffer + $token.text)}] }`, `{command: [git ch]}`, "git chch"},
	} {
		script := strings.Join([]string{
			"$env.config.completions.external.completer = " + c.other,
			"source kvsh.nu",
			"do $env.config.completions.external.completer " + c.input + " | get 0.value",
		}, "\n")
		out, err := exec.Command(nu, "--no-config-file", "--commands", script).CombinedOutput()
		if got := strings.TrimSpace(string(out)); err != nil || got != c.want {
			t.Errorf("completion of %s after %s = %q, %v, want %q", c.input, c.other, got, err, c.want)
		}
	}
}
