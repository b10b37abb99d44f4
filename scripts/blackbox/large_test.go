//go:build linux

package blackbox

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvsh/engine/disk/table/tabletest"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// The laws of the engine shrink its buffers, so that a few records exceed them. Commands have fixed thresholds, beyond which
// they run other code. The tests in this file check the guarantees P1 to P8 beyond those thresholds.
const (
	beyondSamples = 12_000  // records; more than any sample, and enough to start the workers of a scan
	beyondBulk    = 110_000 // records; del, mv and undo switch to bulk loads, and the data exceeds the tail of the log
)

// These binary keys sort before and after the keys of plainRecords.
const (
	firstKey = "r:!\xff"
	lastKey  = "r:~\xff"
)

// plainRecords returns n JSON objects with random keys.
func plainRecords(r *rand.Rand, n int) map[string]string {
	records := map[string]string{}
	for len(records) < n {
		records["r:"+text(r, 10)] = fmt.Sprintf(`{"city":"Zürich %s","total":"%d"}`, text(r, 8), r.IntN(1000))
	}
	return records
}

// newLargeDB returns a database that has imported beyondBulk records as revision 2, with a binary one at either end.
func newLargeDB(t *testing.T, r *rand.Rand) (db, map[string]string) {
	t.Helper()
	testenv.Slow(t)
	records := plainRecords(r, beyondBulk)
	records[firstKey], records[lastKey] = bytesOf(r, 100_000), bytesOf(r, 100_000)
	d := newDB(t)
	d.must(t, "", "set", "counter", "0")
	d.must(t, jsonl(t, records), "import", "--format", "jsonl")
	records["counter"] = "0"
	return d, records
}

// duplicate returns a copy of an idle database.
func (d db) duplicate(t *testing.T) db {
	t.Helper()
	other := newDB(t)
	if err := os.CopyFS(string(other), os.DirFS(string(d))); err != nil {
		t.Fatal(err)
	}
	return other
}

// bulkWrites returns commands that each change all records of newLargeDB in one transaction.
func bulkWrites(t *testing.T, r *rand.Rand) [][]string {
	t.Helper()
	feed := filepath.Join(t.TempDir(), "feed.jsonl")
	records := map[string]string{}
	for key, value := range plainRecords(r, beyondBulk) {
		records[strings.TrimPrefix(key, "r:")] = value
	}
	if err := os.WriteFile(feed, []byte(jsonl(t, records)), 0o600); err != nil {
		t.Fatal(err)
	}
	return [][]string{
		{"del", "-y", "--prefix", "r:"},
		{"mv", "--prefix", "r:", "s:"},
		{"undo", "-y", "--rev", "2"},
		{"import", "-y", "--delete", "--add-prefix", "r:", feed},
	}
}

// fullScans are commands that read every value, most of them on several cores or more than once.
var fullScans = [][]string{
	{"export", "--format", "csv"},
	{"export", "--format", "csv", "--key", "id"},
	{"list", "--sort", "total"},
	{"count", "-w", "total>500"},
	{"sum", "total"},
	{"grep", "rich A"},
	{"log", "-m", "kvsh"},
	{"hash"},
}

// P1, P2 and P4: a bulk write that is killed or cannot write its files is applied in full or not at all, as its status says.
func TestLargeWriteIsAllOrNothing(t *testing.T) {
	need(t, "prlimit")
	r := search.Rand(t)
	original, _ := newLargeDB(t, r)
	before := original.must(t, "", "hash")
	other, _ := newLargeDB(t, r)
	snapshot := filepath.Join(t.TempDir(), "other.kvs")
	other.must(t, "", "snapshot", "save", snapshot)
	for _, args := range append(bulkWrites(t, r), []string{"restore", "-y", "--replace", snapshot}) {
		d := original.duplicate(t)
		start := time.Now()
		d.must(t, "", args...)
		took := time.Since(start)
		after := d.must(t, "", "hash")
		if after == before {
			t.Fatalf("%s changed nothing", describe(args))
		}
		verify := func(d db, outcome result) {
			t.Helper()
			allowed := []string{before}
			if outcome.code == 0 {
				allowed = []string{after}
			} else if outcome.code < 0 || unknown.MatchString(outcome.stderr) {
				allowed = []string{before, after}
			}
			got := d.must(t, "", "hash")
			if !slices.Contains(allowed, got) {
				t.Errorf("%s: hash after exit %d = %q, want one of %q\n%s", describe(args), outcome.code, got, allowed, outcome.stderr)
			}
			t.Logf("%s: exit %d, applied: %v", args[0], outcome.code, got == after)
			d.must(t, "", "set", "next", "1")
			d.must(t, "", "check")
		}
		for range 3 {
			d = original.duplicate(t)
			verify(d, d.killAfter(t, took/2+time.Duration(r.Int64N(int64(took/2))), args))
		}
		for _, limit := range []int{1 << 20, 4 << 20} {
			d = original.duplicate(t)
			c := exec.CommandContext(t.Context(), "prlimit", append([]string{"--fsize=" + strconv.Itoa(limit), program, "-d", string(d)}, args...)...)
			c.Env = environment(t.TempDir())
			verify(d, finish(t, c, ""))
		}
	}
}

// killAfter runs a command, and kills it if it takes longer than delay.
func (d db) killAfter(t *testing.T, delay time.Duration, args []string) result {
	t.Helper()
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	c := d.command(ctx, args...)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(delay, kill).Stop()
	_ = c.Wait() // the status says how it ended
	return result{code: c.ProcessState.ExitCode()}
}

// P3 and P8: no scan passes over damage, however far into the data it is. Repair then combines a backup with the later writes.
func TestLargeDamageIsReportedAndRepaired(t *testing.T) {
	t.Parallel()
	original, want := newLargeDB(t, search.Rand(t))
	backups := t.TempDir()
	original.must(t, "", "snapshot", "save", "--history", backups)
	original.must(t, "", "set", firstKey, "later")
	original.must(t, "", "del", "--exact", lastKey)
	want[firstKey] = "later"
	delete(want, lastKey)
	keys := slices.Sorted(maps.Keys(want))
	for _, key := range []string{keys[2], keys[len(keys)-1]} {
		d := original.duplicate(t)
		d.damageValue(t, want[key])
		for _, args := range append(slices.Clone(fullScans), []string{"snapshot", "save", t.TempDir()}) {
			if got := d.run(t, "", args...); got.code != 4 {
				t.Errorf("%s with damage in %q: exit %d, want 4\n%s", describe(args), key, got.code, short(got.stderr))
			}
		}
		d.must(t, "", "repair", "--from", backups, "--apply")
		equalEntries(t, "after the repair", d.export(t), want)
	}
}

// damageValue flips a bit of a value in the table that holds it.
func (d db) damageValue(t *testing.T, value string) {
	t.Helper()
	for name, content := range d.fileContents(t) {
		at := strings.Index(content, value)
		if at < 0 || filepath.Dir(name) != "tables" {
			continue
		}
		damaged := []byte(content)
		damaged[at] ^= 1
		tabletest.DestroyParity(damaged)
		if err := os.WriteFile(filepath.Join(string(d), name), damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Fatalf("no table has the value %q", value)
}

// fileContents returns the files of a database by their relative paths.
func (d db) fileContents(t *testing.T) map[string]string {
	t.Helper()
	contents := map[string]string{}
	for _, name := range files(t, string(d)) {
		content, err := os.ReadFile(filepath.Join(string(d), name))
		if err != nil {
			t.Fatal(err)
		}
		contents[name] = string(content)
	}
	return contents
}

// P5: scans and the dry runs of bulk writes change no file, and finish while another process holds the write lock.
func TestLargeReadsAreHarmless(t *testing.T) {
	t.Parallel()
	r := search.Rand(t)
	d, _ := newLargeDB(t, r)
	dir, err := os.Open(string(d))
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	if got := d.run(t, "", "--wait", "0s", "set", "k", "v"); got.code != 5 {
		t.Fatalf("set under the write lock: exit %d, want 5", got.code)
	}
	before := d.fileContents(t)
	reads := slices.Clone(fullScans)
	for _, args := range bulkWrites(t, r) {
		reads = append(reads, append(args, "--dry-run"))
	}
	for _, args := range reads {
		d.must(t, "", args...)
		if !maps.Equal(d.fileContents(t), before) {
			t.Fatalf("%s changed the database", describe(args))
		}
	}
}

// P6: another process sees a bulk write at one instant, and loses none of its own writes to it. The revision before the write
// stays readable, even after a compaction.
func TestLargeWriteBesideAnotherWriter(t *testing.T) {
	t.Parallel()
	r := search.Rand(t)
	original, _ := newLargeDB(t, r)
	before := original.must(t, "", "hash")
	for _, args := range bulkWrites(t, r) {
		d := original.duplicate(t)
		counts := []int{d.count(t, "r:")}
		done := make(chan error, 1)
		go func() { done <- d.command(t.Context(), append(args, "--wait", "1h")...).Run() }()
		for n, isDone := 1, false; !isDone; n++ {
			isDone = len(done) > 0
			if got := strings.TrimSpace(d.must(t, "", "--wait", "1h", "incr", "counter")); got != strconv.Itoa(n) {
				t.Fatalf("incr beside %s = %s, want %d", describe(args), got, n)
			}
			counts = slices.Compact(append(counts, d.count(t, "r:")))
		}
		if err := <-done; err != nil || len(counts) != 2 {
			t.Errorf("%s = %v, and a reader counted %v keys, want one step", describe(args), err, counts)
		}
		d.must(t, "", "compact")
		if got := d.must(t, "", "hash", "--at", "2"); got != before {
			t.Errorf("hash --at 2 after %s = %q, want %q", describe(args), got, before)
		}
	}
}

// Undoing one author's bulk write keeps everyone else's work.
func TestLargeUndoKeepsOtherAuthors(t *testing.T) {
	t.Parallel()
	d, want := newLargeDB(t, search.Rand(t))
	c := d.command(t.Context(), "mv", "--prefix", "r:", "s:")
	c.Env = append(c.Env, "KVSH_AUTHOR=agent")
	if got := finish(t, c, ""); got.code != 0 {
		t.Fatalf("mv: exit %d\n%s", got.code, got.stderr)
	}
	for _, key := range []string{firstKey, "s:" + strings.TrimPrefix(lastKey, "r:"), "s:new"} {
		d.must(t, "", "set", key, "mine")
		want[key] = "mine"
	}
	got := d.run(t, "", "undo", "-y", "--author", "agent")
	if !maps.Equal(d.export(t), want) {
		t.Errorf("undo --author did not revert exactly the agent's keys: exit %d\n%s", got.code, short(got.stderr))
	}
}

// P7: an export comes back byte for byte, whether its only binary record is the first or the last.
func TestLargeExportComesBack(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	plain := jsonl(t, plainRecords(search.Rand(t), beyondSamples))
	const object, picture = `{"city":"Bern","total":"1"}`, "\x89PNG\r\n\x00"
	for key, value := range map[string]string{firstKey: object, lastKey: object, "a": picture, "z": picture} {
		d := newDB(t)
		d.must(t, plain+jsonl(t, map[string]string{key: value}), "import", "--format", "jsonl")
		want := d.must(t, "", "hash")
		check := func(formats string, flags ...string) {
			for format := range strings.FieldsSeq(formats) {
				args := append([]string{"--format", format}, flags...)
				file := d.must(t, "", append([]string{"export"}, args...)...)
				back := newDB(t)
				got := back.run(t, file, append([]string{"import"}, args...)...)
				if got.code != 0 || back.must(t, "", "hash") != want {
					t.Errorf("export %s with the key %q does not come back: %s", describe(args), key, short(got.stderr))
				}
			}
		}
		check("jsonl json csv sheet tsv kvsh sql resp dump lmdb")
		if value == object {
			check("jsonl json csv sheet tsv", "--key", "id")
		}
	}
}
