package acceptance

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/repl"
)

func TestCommandLineOverridesRCFile(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	rc := ".open usual.kv\n.set cf live\n.set mode csv\n.set timer on\n"
	if err := errors.Join(os.Mkdir("kvsh", 0o700), os.WriteFile("kvsh/rc", []byte(rc), 0o600)); err != nil {
		t.Fatal(err)
	}
	succeed(t, "usual.kv", "-c", "set k usual; set --cf live k live; set --cf test k test")
	succeed(t, "other.kv", "set", "k", "other")

	for args, want := range map[string]string{
		"":                     "csv on live",
		"--cf test":            "csv on test",
		"--cf test shell":      "csv on test",
		"--json --timer=false": "jsonl off live",
		"-m tsv other.kv":      "tsv on other",
	} {
		var out strings.Builder
		cmd.Run(t.Context(), strings.Fields(args), terminal.Streams{
			In: strings.NewReader(""), Out: &out, Err: io.Discard, InTerminal: true,
			Editor:    repl.NewPlainEditor(strings.NewReader(".set mode\n.set timer\nget -m raw k\n"), io.Discard),
			LookupEnv: variables(map[string]string{"XDG_CONFIG_HOME": dir, "KVSH_DB": "unused.kv"}),
		})
		if got := strings.Join(strings.Fields(out.String()), " "); got != want {
			t.Errorf("kvsh %s has the mode, timer and value %q, want %q", args, got, want)
		}
	}
}

func TestTryOverridesRCFile(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := errors.Join(os.Mkdir("kvsh", 0o700), os.WriteFile("kvsh/rc", []byte(".open usual.kv\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	copied := dir + "/try.kv"
	cmd.Run(t.Context(), nil, terminal.Streams{
		In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, InTerminal: true,
		Editor:    repl.NewPlainEditor(strings.NewReader("set k 1\n"), io.Discard),
		LookupEnv: variables(map[string]string{"XDG_CONFIG_HOME": dir, "KVSH_DB": copied, "KVSH_TRY": "\n" + dir + "/real.kv\n" + copied}),
	})
	succeed(t, copied, "exists", "k")
}
