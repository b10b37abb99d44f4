//go:build linux

package blackbox

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"kvsh/engine/disk/table/tabletest"
	"kvsh/scripts/search"
)

// Backups taken while eight processes write are each the state of exactly one
// revision, and what they say of themselves is true.
func TestBackupsWhileOthersWrite(t *testing.T) {
	d := newDB(t)
	dir := filepath.Join(filepath.Dir(string(d)), "backups")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	r := search.Rand(t)
	d.must(t, "", "set", "first", "1")
	stop := make(chan struct{})
	var writers sync.WaitGroup
	for w := range 8 {
		value := text(r, 4000)
		writers.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				key := fmt.Sprintf("w%d:%d", w, i%50)
				old := fmt.Sprintf("w%d:%d", w, (i+25)%50) // which may be missing: del would discard the transaction
				script := fmt.Sprintf("begin\nset %s %s\nset --ttl 1s %s:brief 1\nset %s x\ndel %s\ncommit\n", key, value, key, old, old)
				if res := d.run(t, script, "--wait", "1h"); res.code != 0 {
					t.Errorf("writer %d: exit %d: %s", w, res.code, short(res.stderr))
					return
				}
			}
		})
	}
	for n, end := 0, time.Now().Add(search.Budget(t)); n < 3 || (n < 100 && time.Now().Before(end)); n++ {
		next := time.Now().Add(250 * time.Millisecond)
		d.must(t, "", "watch", "--limit", "1") // Without a new commit, there would be no new snapshot.
		d.must(t, "", "-q", "--wait", "1h", "snapshot", "save", dir)
		time.Sleep(time.Until(next))
	}
	close(stop)
	writers.Wait()

	d.must(t, "", "snapshot", "verify", dir)
	type line struct {
		Name     string
		Revision int
	}
	snapshots := 0
	for text := range strings.Lines(d.must(t, "", "snapshot", "ls", dir, "--json")) {
		var b line
		if err := json.Unmarshal([]byte(text), &b); err != nil {
			t.Fatalf("snapshot ls printed %q: %v", text, err)
		}
		snapshots++
		saved := db(filepath.Join(dir, b.Name))
		if want, got := d.must(t, "", "hash", "--at", fmt.Sprint(b.Revision)), saved.must(t, "", "hash"); want != got {
			t.Errorf("%s is not revision %d: digest %q, want %q", b.Name, b.Revision, got, want)
		}
	}
	if snapshots < 3 {
		t.Errorf("there are %d snapshots, want at least 3", snapshots)
	}
}

// The drill restores what the nightly backup left, is silent with -q, and
// notices a backup that is not what was saved.
func TestRestoreDrill(t *testing.T) {
	need(t, "sh", "sed", "mktemp")
	d := newDB(t)
	dir := filepath.Join(filepath.Dir(string(d)), "my backups")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	d.must(t, "", "mset", "a", "1", "b", "2")
	d.must(t, "", "set", "--ttl", "1h", "c", "3")
	d.must(t, "", "-q", "snapshot", "save", dir, "--keep", "7d")
	drill := func(args ...string) result {
		c := exec.Command("../restore-drill.sh", append(args, dir)...)
		c.Env = append(environment(t.TempDir()), "KVSH="+program, "TMPDIR="+t.TempDir())
		return finish(t, c, "")
	}
	if r := drill(); r.code != 0 || !strings.HasPrefix(r.stdout, "restored and compared ") || !strings.HasSuffix(r.stdout, ", 3 keys\n") {
		t.Errorf("restore-drill.sh = exit %d, %q, %q, want 0 and a line", r.code, r.stdout, r.stderr)
	}
	if r := drill("-q"); r.code != 0 || r.stdout+r.stderr != "" {
		t.Errorf("restore-drill.sh -q = exit %d, %q, %q, want 0 and nothing", r.code, r.stdout, r.stderr)
	}
	names, err := filepath.Glob(filepath.Join(dir, "*.kvs"))
	if err != nil || len(names) != 1 {
		t.Fatalf("the backups are %q, %v", names, err)
	}
	byHand := filepath.Join(dir, "by-hand.kvs")
	d.must(t, "", "set", "d", "4")
	d.must(t, "", "-q", "snapshot", "save", byHand)
	if r := drill("--latest"); r.code != 0 || !strings.Contains(r.stdout, names[0]) || !strings.Contains(r.stderr, byHand) {
		t.Errorf("restore-drill.sh --latest = exit %d, %q, %q, want 0, %s and a warning", r.code, r.stdout, r.stderr, names[0])
	}
	if err := os.Remove(byHand); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(names[0])
	if err != nil {
		t.Fatal(err)
	}
	tabletest.DestroyParity(b)
	// Damage in the data is found in the chosen file. With damage in the footer, no file can be chosen.
	for offset, want := range map[int]int{80: 4, tabletest.FooterEnd(b) - 20: 1} {
		b[offset] ^= 1
		if err := os.WriteFile(names[0], b, 0o600); err != nil {
			t.Fatal(err)
		}
		b[offset] ^= 1
		if r := drill("-q"); r.code != want || r.stderr == "" {
			t.Errorf("restore-drill.sh with damage at byte %d = exit %d, %q, want %d and an error", offset, r.code, r.stderr, want)
		}
	}
}

// The service and the timer are what systemd takes, but for the program and
// user that are not on every machine.
func TestSystemdUnits(t *testing.T) {
	need(t, "systemd-analyze")
	out, err := exec.Command("systemd-analyze", "verify", "../backup/kvsh-backup.service", "../backup/kvsh-backup.timer",
		"../backup/kvsh-backup-check.service", "../backup/kvsh-backup-check.timer").CombinedOutput()
	for line := range strings.Lines(string(out)) {
		if !strings.Contains(line, "kvsh is not executable") && !strings.Contains(line, "man ") {
			t.Errorf("systemd-analyze verify (%v): %s", err, line)
		}
	}
}

// A network share may not support every kind of sync, and SMB fails any access to a locked file through another descriptor.
func TestBackupToShare(t *testing.T) {
	need(t, "strace")
	if out, err := exec.Command("strace", "-o", os.DevNull, "true").CombinedOutput(); err != nil {
		t.Skipf("strace does not run here: %v, %s", err, short(string(out)))
	}
	d := newDB(t)
	dir := t.TempDir()
	attempt := func(straceFlags []string) (_ result, trace string) {
		d.must(t, "", "incr", "n")
		file := filepath.Join(t.TempDir(), "trace")
		args := append([]string{"-f", "-y", "-qq", "-o", file}, straceFlags...)
		c := exec.Command("strace", append(args, program, "-q", "-d", string(d), "snapshot", "save", dir, "--keep", "1")...)
		c.Env = environment(t.TempDir())
		r := finish(t, c, "")
		text, _ := os.ReadFile(file)
		return r, string(text)
	}
	save := func(straceFlags ...string) string {
		r, trace := attempt(straceFlags)
		// strace counts the calls of each thread. If a goroutine moves to another one, its second fsync fails as well.
		for tries := 1; tries < 10 && strings.Contains(r.stderr, syscall.ENOTTY.Error()); tries++ {
			r, trace = attempt(straceFlags)
		}
		if r.code != 0 || r.stderr != "" {
			t.Errorf("snapshot save under strace %q = exit %d, %q, want 0", straceFlags, r.code, r.stderr)
		}
		return trace
	}
	for _, flags := range [][]string{
		{"-P", dir, "-e", "inject=fsync:error=EINVAL"},
		{"-e", "trace=fsync", "-e", "inject=fsync:error=ENOTTY:when=1"},
	} {
		if trace := save(flags...); !strings.Contains(trace, "INJECTED") {
			t.Errorf("strace %q has injected nothing:\n%s", flags, trace)
		}
	}
	for line := range strings.Lines(save("-e", "trace=flock")) {
		if strings.Contains(line, dir+"/") && !strings.Contains(line, ".lock.tmp>") {
			t.Errorf("a file with data is locked: %s", line)
		}
	}
}
