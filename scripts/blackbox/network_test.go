//go:build linux && (amd64 || arm64)

package blackbox

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The types that statfs reports, as little-endian bytes.
const (
	nfsType  = "69690000"
	v9fsType = "97190201"
)

// On a network file system, only the commands that ask for a database create one. strace makes
// every file system report the given type.
func TestCreateOnNetwork(t *testing.T) {
	need(t, "strace")
	dir := t.TempDir()
	run := func(fsType, line string) result {
		c := exec.Command("strace", "-f", "-o", os.DevNull, "-e", "trace=statfs", "-e", "inject=statfs:poke_exit=@arg2="+fsType,
			"sh", "-c", `kvsh() { "$KVSH" -q "$@"; }; `+line)
		c.Dir, c.Env = dir, append(environment(dir), "KVSH="+program)
		return finish(t, c, "")
	}
	if r := run(v9fsType, "true"); r.code != 0 {
		t.Skipf("strace cannot change the result of a call here: %s", r.stderr)
	}
	if r := run(v9fsType, "kvsh old.kv -c 'set k v; snapshot save s.kvs; export -o all.jsonl'"); r.code != 0 {
		t.Fatalf("a first write on 9P: %s", r.stderr)
	}

	for _, args := range []string{
		"set k v", "set k v --dry-run", "--atomic -c 'set k v'", "--dry-run -c 'set k v'",
		"import all.jsonl", "memo -- true", "sync --once old.kv",
	} {
		r := run(nfsType, "kvsh new.kv "+args)
		if r.code != 6 || !strings.Contains(r.stderr, "kvsh -d new.kv init") {
			t.Errorf("%s: status %d, %q, want 6 and a hint to run init", args, r.code, r.stderr)
		}
		if _, err := os.Stat(filepath.Join(dir, "new.kv")); err == nil {
			t.Fatalf("%s has created the directory", args)
		}
	}

	for _, line := range []string{
		"kvsh old.kv set k w",
		"kvsh -d a.kv init && kvsh a.kv set k v",
		"kvsh b.kv restore s.kvs",
		"kvsh old.kv send c.kv",
		"kvsh old.kv sync --once --create d.kv",
		"kvsh e.kv sync --once --create --dry-run old.kv && kvsh e.kv sync --once --create old.kv",
		`kvsh old.kv sync --once --create -- "$KVSH" f.kv sync --stdio`,
		"kvsh -d g.kv -k -c 'set k v' -c init -c 'set k v'; kvsh g.kv exists k",
		"kvsh -d h.kv -k -c 'set k v' -c 'sync --once --create old.kv'; kvsh h.kv exists k",
	} {
		if r := run(nfsType, line); r.code != 0 {
			t.Errorf("%s: status %d, %q, want 0", line, r.code, r.stderr)
		}
	}
}
