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

	gpfsType   = "53465047"
	beegfsType = "26038319"
	lustreType = "d00bd00b"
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

	for name, fsType := range map[string]string{"GPFS": gpfsType, "BeeGFS": beegfsType, "Lustre": lustreType} {
		if r := run(fsType, "kvsh new.kv set k v"); r.code != 6 || !strings.Contains(r.stderr, name) {
			t.Errorf("a first write on %s: status %d, %q, want 6 and that name", name, r.code, r.stderr)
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

// A networkDrive is a directory that counts as NFS, and that several imitated hosts use.
type networkDrive struct {
	t   *testing.T
	dir string
}

// hostScript defines the shell function "on HOST BOOT ARG...". It runs kvsh in namespaces with that
// host name, and with a boot ID that ends in the digit BOOT. Another boot ID means another mount.
const hostScript = `on() {
	echo "00000000-0000-4000-8000-00000000000$2" > "boot$2.$$"
	boot=boot$2.$$ unshare -rmu sh -c 'hostname "$1" && mount --bind "$boot" /proc/sys/kernel/random/boot_id &&
		shift 2 && exec "$KVSH" -q "$@"' sh "$@"
}
`

func newNetworkDrive(t *testing.T) networkDrive {
	need(t, "strace", "unshare")
	d := networkDrive{t, t.TempDir()}
	if r := d.run("on one 1 --version"); r.code != 0 {
		t.Skipf("a host cannot be imitated here: %s", r.stderr)
	}
	return d
}

func (d networkDrive) run(line string) result {
	c := exec.Command("strace", "-f", "-o", os.DevNull, "-e", "trace=statfs", "-e", "inject=statfs:poke_exit=@arg2="+nfsType,
		"sh", "-c", hostScript+line)
	c.Dir, c.Env = d.dir, append(environment(d.dir), "KVSH="+program)
	return finish(d.t, c, "")
}

func (d networkDrive) allows(lines ...string) {
	d.t.Helper()
	for _, line := range lines {
		if r := d.run(line); r.code != 0 || r.stderr != "" {
			d.t.Errorf("%s: status %d, %q, want 0 and no message", line, r.code, r.stderr)
		}
	}
}

// refuses checks that each line is refused with the name of the last writer, and the remedy.
func (d networkDrive) refuses(lastWriter string, lines ...string) {
	d.t.Helper()
	for _, line := range lines {
		r := d.run(line)
		if r.code != 6 || !strings.Contains(r.stderr, "("+lastWriter+")") || !strings.Contains(r.stderr, "init") {
			d.t.Errorf("%s: status %d, %q, want 6, the host %s, and init", line, r.code, r.stderr, lastWriter)
		}
	}
}

// A second host can read a database on a network drive, but writes only after init.
func TestSecondHostIsRefused(t *testing.T) {
	d := newNetworkDrive(t)
	d.allows("on one 1 a.kv init")
	d.refuses("one", "on two 2 a.kv set k 0")
	d.allows(
		"on one 1 a.kv -c 'set k 1; set k 2; snapshot save s.kvs; export -o all.jsonl; set k 3'",
		"on two 2 a.kv -c 'get k; list; log; history k; info; check; hash; export; snapshot save t.kvs'",
		"on two 2 a.kv send copy.kv",
		"on two 2 a.kv set k 4 --dry-run",
		"on two 2 a.kv init --dry-run",
		"on two 2 b.kv restore s.kvs && on two 2 b.kv set k 5",
	)
	for _, args := range []string{
		"set k 4", "import all.jsonl", "undo", "compact", "config history.keep 90d", "forget --yes k",
		"restore --replace --yes s.kvs", "sync --once b.kv", "lock job -- true", "work --yes --prefix k -- false",
	} {
		d.refuses("one", "on two 2 a.kv "+args)
	}
	d.allows(`test "$(on one 1 a.kv get k)" = 3`, "on two 2 a.kv init", "on two 2 a.kv set k 4")
	d.refuses("two", "on one 1 a.kv set k 5")

	// A replacement of the directory keeps the last writer.
	d.allows("on two 2 a.kv restore --replace --yes s.kvs")
	d.refuses("two", "on one 1 a.kv set k 5")
}

// The writer stays the same across a reboot, and across containers on one mount.
func TestSameHostOrMountWrites(t *testing.T) {
	d := newNetworkDrive(t)
	d.allows("on one 1 a.kv init", "on one 2 a.kv set k 1", "on pod 2 a.kv set k 2", "on one 2 a.kv set k 3")
	d.refuses("one", "on pod 1 a.kv set k 4")

	// A database of an earlier release has no last writer.
	d.allows("rm a.kv/locks/.writer", "on two 3 a.kv set k 5")
	d.refuses("two", "on one 2 a.kv set k 6")

	// On a local disk, the last writer means nothing.
	local := exec.Command(program, "-q", filepath.Join(d.dir, "a.kv"), "set", "k", "7")
	local.Env = environment(d.dir)
	if r := finish(t, local, ""); r.code != 0 {
		t.Errorf("a write on a local disk: status %d, %q", r.code, r.stderr)
	}
}

// A process that has the database open is refused from the takeover on, and can still read and end.
func TestTakeoverStopsOpenDatabase(t *testing.T) {
	d := newNetworkDrive(t)
	d.allows("on one 1 a.kv -c 'init; config fsync interval'")
	r := d.run(`{
		echo 'set first 1'
		on two 2 a.kv get --await first > /dev/null && on two 2 a.kv -c 'init; set second 2'
		echo 'set third 3'
		echo list
	} | on one 1 a.kv -k`)
	if r.stdout != "first\nsecond\n" || strings.Count(r.stderr, "(two)") != 1 {
		t.Errorf("the old host prints %q and %q, want two keys and one refusal", r.stdout, r.stderr)
	}
}

// Another host takes over a replica or a damaged database like any other.
func TestTakeoverOfReplicaAndDamage(t *testing.T) {
	d := newNetworkDrive(t)
	d.allows("on one 1 a.kv -c 'init; set k 1; send r.kv; set k 2; send r.kv; set k 3; snapshot save s.kvs'")
	d.refuses("one", "on two 2 a.kv send r.kv")
	d.allows("on two 2 r.kv init", "on two 2 a.kv send r.kv")

	d.allows("printf X | dd of=a.kv/log/00000000000000000001 bs=1 seek=40 conv=notrunc 2> /dev/null")
	d.refuses("one", "on two 2 a.kv repair --apply --from r.kv")
	d.allows("on two 2 a.kv init", "on two 2 a.kv repair --apply --from r.kv > /dev/null 2>&1", "on two 2 a.kv set k 4")
	d.refuses("two", "on one 1 a.kv set k 5")

	// init takes over even a database that it cannot open.
	d.allows("echo damage | tee a.kv/MANIFEST > a.kv/MANIFEST.copy", "! on one 1 a.kv init 2> /dev/null")
	d.refuses("one", "on two 2 a.kv restore --replace --yes s.kvs")
}
