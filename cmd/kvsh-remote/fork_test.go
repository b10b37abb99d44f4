package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
)

const (
	day = 24 * time.Hour

	// backupAge makes a restore skip more than a billion revisions.
	backupAge = 12 * day
)

// A forkTest has a backup with history, of a database in which k was set to v1, v2 and v3. These
// commits were made 2 days, 1 day and just before the backup, and v1 has a TTL. Revision 4 was lost.
type forkTest struct {
	t            *testing.T
	server, file string
	savedAt      time.Time
}

func newForkTest(t *testing.T, server string) *forkTest {
	f := &forkTest{t: t, server: server, file: filepath.Join(t.TempDir(), "a.kvs"), savedAt: time.Now().Add(-backupAge)}
	url := server + "/lost"
	f.runAt(-2*day, url, "set", "--ttl", "25h", "k", "v1")
	f.runAt(-day, url, "set", "k", "v2")
	f.runAt(0, url, "set", "k", "v3")
	mustRunKvsh(t, "", url, "snapshot", "save", "--history", f.file)
	mustRunKvsh(t, "", url, "set", "k", "lost")
	return f
}

// restore restores the backup under a new name, and returns its URL and the revision of its fork.
func (f *forkTest) restore(name string) (url string, fork engine.Rev) {
	url = f.server + "/" + name
	mustRunKvsh(f.t, "", "restore", "--history", f.file, "--to", url)
	fork, err := engine.NewestRev(f.t.Context(), openStore(f.t, url))
	if err != nil || fork < 1e9 {
		f.t.Fatalf("the restored database is at revision %d, %v, want more than a billion", fork, err)
	}
	return url, fork
}

// restoreAndWrite is like restore, and then has ada set k to v4 and v5.
func (f *forkTest) restoreAndWrite(name string) (url string, fork engine.Rev) {
	url, fork = f.restore(name)
	f.t.Setenv("KVSH_AUTHOR", "ada")
	mustRunKvsh(f.t, "set k v4; set k v5", url)
	f.t.Setenv("KVSH_AUTHOR", "bob")
	return url, fork
}

// run runs a command, which must not work its way through the skipped revisions.
func (f *forkTest) run(args ...string) string {
	f.t.Helper()
	const maxCalls = 200
	hooks := &serverHooks{}
	out := hooks.run(f.t, "", args...)
	if hooks.calls > maxCalls {
		f.t.Errorf("kvsh %q makes %d calls to the server, want at most %d", args, hooks.calls, maxCalls)
	}
	return out
}

// runAt runs a command with a clock that shows some time after the backup.
func (f *forkTest) runAt(sinceBackup time.Duration, args ...string) {
	f.t.Helper()
	hooks := &serverHooks{now: func() time.Time { return f.savedAt.Add(sinceBackup) }}
	hooks.run(f.t, "", args...)
}

func (f *forkTest) want(output string, args ...string) {
	f.t.Helper()
	if got := strings.TrimSpace(f.run(args...)); got != output {
		f.t.Errorf("kvsh %q = %q, want %q", args, got, output)
	}
}

// wantRevs checks the revisions of the rows that a command prints.
func (f *forkTest) wantRevs(want []engine.Rev, args ...string) {
	f.t.Helper()
	var got []engine.Rev
	for line := range strings.Lines(f.run(append(args, "--json")...)) {
		var row struct{ Rev engine.Rev }
		must(f.t, json.Unmarshal([]byte(line), &row))
		got = append(got, row.Rev)
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("kvsh %q prints the revisions %d, want %d", args, got, want)
	}
}

// A restore with history skips the revisions that the lost database may have used, and the commands
// that read or change the history work across that fork.
func TestForks(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		backup := newForkTest(t, server)
		for _, test := range []struct {
			name  string
			check func(*forkTest)
		}{
			{"move", (*forkTest).checkMove},
			{"reads", (*forkTest).checkReads},
			{"lost revisions", (*forkTest).checkLostRevisions},
			{"undo", (*forkTest).checkUndo},
			{"forget", (*forkTest).checkForget},
			{"compact", (*forkTest).checkCompact},
			{"snapshot", (*forkTest).checkSnapshot},
			{"ageing", (*forkTest).checkAgeing},
		} {
			t.Run(test.name, func(t *testing.T) {
				f := *backup
				f.t = t
				test.check(&f)
			})
		}
	})
}

// A move skips nothing, and keeps an earlier fork.
func (f *forkTest) checkMove() {
	moved := f.server + "/moved"
	mustRunKvsh(f.t, "", "restore", "--history", f.server+"/lost", "--to", moved)
	f.want("5", moved, "set", "--rev", "k", "next")

	url, fork := f.restoreAndWrite("forked")
	moved = f.server + "/forked-moved"
	mustRunKvsh(f.t, "", "restore", "--history", url, "--to", moved)
	f.want(fmt.Sprint(fork+3), moved, "set", "--rev", "k", "next")
	f.wantRevs([]engine.Rev{fork + 3, fork + 2, fork + 1, 3, 2, 1}, moved, "log")
}

// timeAfterBackup returns an argument for --at.
func (f *forkTest) timeAfterBackup(d time.Duration) string {
	return f.savedAt.Add(d).Format(time.RFC3339)
}

func (f *forkTest) checkReads() {
	url, fork := f.restoreAndWrite("reads")
	f.wantRevs([]engine.Rev{fork + 2, fork + 1, 3, 2, 1}, url, "log")
	if log := f.run(url, "log", "-m", "pretty"); !strings.Contains(log, "continues from revision 3") {
		f.t.Errorf("the log does not show the fork: %s", log)
	}
	f.wantRevs([]engine.Rev{fork + 2, fork + 1, 3, 2, 1}, url, "history", "k")
	f.wantRevs([]engine.Rev{3, fork + 1, fork + 2}, url, "watch", "--after", "2", "-n", "3")
	f.want("v2", url, "get", "k", "--at", "2")
	f.want("v3", url, "get", "k", "--at", fmt.Sprint(fork))
	f.want("v2", url, "get", "k", "--at", f.timeAfterBackup(-time.Hour))
	f.want("v3", url, "get", "k", "--at", f.timeAfterBackup(day))

	// A time between the backup and the restore means the last commit in the backup.
	if rev, err := openStore(f.t, url).RevAt(f.t.Context(), f.savedAt.Add(day)); rev != 3 || err != nil {
		f.t.Errorf("RevAt(a day after the backup) = %d, %v, want 3", rev, err)
	}
}

func (f *forkTest) checkLostRevisions() {
	url, fork := f.restoreAndWrite("refusals")
	refusal := fmt.Sprint("no revision 4: the database was restored to revision 3, and continues at ", fork)
	mustFail(f.t, 1, refusal, url, "watch", "--after", "4", "-n", "1")
	mustFail(f.t, 1, refusal, url, "get", "k", "--at", "4")
	mustFail(f.t, 1, refusal, url, "undo", "-y", "--rev", "4")
	mustFail(f.t, 1, refusal, url, "undo", "-y", "--at", "4")
}

func (f *forkTest) checkUndo() {
	url, _ := f.restoreAndWrite("undo-count")
	f.run(url, "undo", "3")
	f.want("v2", url, "get", "k")

	url, _ = f.restoreAndWrite("undo-author")
	mustRunKvsh(f.t, "", url, "set", "other", "kept")
	f.run(url, "undo", "--to", "1", "--author", "ada")
	f.want("v3\nkept", url, "get", "k", "other")

	url, _ = f.restoreAndWrite("undo-time")
	f.run(url, "undo", "--to", f.timeAfterBackup(day))
	f.want("v3", url, "get", "k")
}

func (f *forkTest) checkForget() {
	url, fork := f.restoreAndWrite("forget")
	f.run(url, "forget", "--keep-current", "k")
	f.want("v5", url, "get", "k")
	mustFail(f.t, 1, "", url, "get", "k", "--at", "2")
	log := f.run(url, "log", "-p")
	for _, erased := range []string{"v1", "v2", "v3", "v4"} {
		if strings.Contains(log, erased) {
			f.t.Errorf("after forget, the log has %s: %s", erased, log)
		}
	}
	mustFail(f.t, 1, fmt.Sprint("continues at ", fork), url, "get", "k", "--at", "4")
}

// compact --keep goes by the clock alone.
func (f *forkTest) checkCompact() {
	url, fork := f.restoreAndWrite("compact")
	f.run(url, "compact", "--keep", "1d")
	f.wantBeginning(url, 3)
	f.wantRevs([]engine.Rev{fork + 2, fork + 1, 3}, url, "history", "k")

	f.run(url, "compact", "--keep", "0s")
	f.wantRevs([]engine.Rev{fork + 2}, url, "history", "k")
	f.want("v5", url, "get", "k")
}

func (f *forkTest) wantBeginning(url string, want engine.Rev) {
	f.t.Helper()
	if first, _, err := openStore(f.t, url).Beginning(f.t.Context()); first != want || err != nil {
		f.t.Errorf("the history of %s begins at revision %d, %v, want %d", url, first, err, want)
	}
}

func (f *forkTest) checkSnapshot() {
	url, fork := f.restoreAndWrite("snapshot")
	dir := f.t.TempDir()
	file, restored := filepath.Join(dir, "forked.kvs"), filepath.Join(dir, "forked.kv")
	f.run(url, "snapshot", "save", "--history", file)
	f.run("snapshot", "verify", file)
	f.run("restore", file, "--to", restored)
	f.run(restored, "check", "--deep")
	for _, db := range []string{file, restored} {
		f.wantRevs([]engine.Rev{fork + 2, fork + 1, 3, 2, 1}, db, "log")
		f.want("v2", db, "get", "k", "--at", "2")
		f.want("v3", db, "get", "k", "--at", f.timeAfterBackup(day))
		mustFail(f.t, 1, fmt.Sprint("continues at ", fork), db, "get", "k", "--at", "4")
	}
}

// The history does not age between the backup and the restore, and ages as usual from then on.
func (f *forkTest) checkAgeing() {
	const pause = 2 * day
	url := f.server + "/ageing"
	f.runAt(pause, "restore", "--history", f.file, "--to", url)
	fork, err := engine.NewestRev(f.t.Context(), openStore(f.t, url))
	must(f.t, err)
	f.runAt(pause, url, "config", "history.keep", "60h")

	// Each commit proves the time of the commit before it. So at the first one, the revisions 1 to 3
	// are 2, 1 and 0 days old. The history begins with the last revision that is 60 hours old.
	for i, first := range []engine.Rev{1, 1, 2, fork, fork + 1} {
		f.runAt(pause+time.Duration(i+1)*(day+time.Minute), url, "incr", "n")
		f.wantBeginning(url, first)
		if first == 1 {
			f.want("v1", url, "get", "k", "--at", "1")
		}
	}
}
