package acceptance

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/cmd/internal/process/terminal"
	"kvsh/scripts/testenv"
)

// A nightlyJob saves a.kv to the directory backups, under a simulated clock.
type nightlyJob struct{ backupFolder }

func withNightlyJob(t *testing.T, play func(nightlyJob)) {
	f := enterBackupFolder(t)
	synctest.Test(t, func(t *testing.T) {
		f.t = t
		play(nightlyJob{f})
	})
}

func (j nightlyJob) wait(days int) { time.Sleep(time.Duration(days) * 24 * time.Hour) }

// save runs the job, which must succeed, and returns the file with the current state.
func (j nightlyJob) save(flags ...string) string {
	j.t.Helper()
	out, _ := j.run(append([]string{"a.kv", "snapshot", "save", "backups", "--json"}, flags...)...)
	return strings.Split(out, `"`)[3]
}

// busyNights lets the database change and the job run on some nights.
func (j nightlyJob) busyNights(nights, daysApart int, flags ...string) {
	j.t.Helper()
	for range nights {
		j.wait(daysApart)
		j.run("a.kv", "incr", "nights")
		j.save(flags...)
	}
}

func (j nightlyJob) must(err error) {
	j.t.Helper()
	if err != nil {
		j.t.Fatal(err)
	}
}

func (j nightlyJob) files() []string {
	files, _ := filepath.Glob("backups/*.kvs")
	return files
}

// wantFiles checks the number of snapshots, and that the given ones are among them.
func (j nightlyJob) wantFiles(count int, kept ...string) {
	j.t.Helper()
	files := j.files()
	isMissing := func(file string) bool { return !slices.Contains(files, file) }
	if len(files) != count || slices.ContainsFunc(kept, isMissing) {
		j.t.Errorf("the snapshots are %q, want %d that include %q", files, count, kept)
	}
}

// fill makes the database have exactly some number of keys.
func (j nightlyJob) fill(keys int) {
	words := []string{"a.kv", "mset"}
	for i := range keys {
		words = append(words, fmt.Sprint("order:", i), "paid")
	}
	j.try(terminal.Streams{}, "a.kv", "del", "-y", "order:*") // The database may be missing.
	if keys > 0 {
		j.run(words...)
	}
}

// outcome runs the job, its monitor and restore --latest. It returns "." if all succeed and the
// first two are silent, "w" if the job warns, and "X" if all three fail as for a stand-in.
func (j nightlyJob) outcome(flags ...string) string {
	j.t.Helper()
	saved, _, saveSays := j.try(terminal.Streams{}, append([]string{"-q", "a.kv", "snapshot", "save", "backups"}, flags...)...)
	verified, _, verifySays := j.try(terminal.Streams{}, "-q", "a.kv", "snapshot", "verify", "--max-age", "26h", "backups")
	restored, _, restoreSays := j.try(terminal.Streams{}, "-q", "a.kv", "restore", "backups", "--latest", "--to", "drill.kv")
	j.must(os.RemoveAll("drill.kv"))

	switch [3]int{saved, verified, restored} {
	case [3]int{1, 1, 6}:
		return "X"
	case [3]int{}:
		if saveSays+verifySays != "" {
			return "w"
		}
		return "."
	}
	j.t.Fatalf("the statuses are %d, %d and %d: %s", saved, verified, restored, saveSays+verifySays+restoreSays)
	return ""
}

// A story has a word for each night: the number of keys, or = if nothing changes. | removes the
// database. The outcome must not depend on which snapshots --keep has left.
func TestStandIns(t *testing.T) {
	jobs := []string{"--keep 1", "", "--history --keep 7d,4w,6mo"}
	jobs = jobs[:testenv.SizeFor(t, 1, len(jobs))]
	for name, c := range map[string]struct{ story, want string }{
		"lost":                          {"30 31 | 1 20 90 = 91", "..XXXXX"},
		"lost after its first backup":   {"30 | 1 20", ".XX"},
		"lost twice":                    {"30 31 | 1 | 1 20 | 12", "..XXXX"},
		"the stand-in is lost":          {"4 5 | 1 90 | 5", "..XXX"},
		"lost, and grown by the night":  {"30 31 | 20 21", "..ww"},
		"drained":                       {"30 0 = 1", "...."},
		"imported again, and drained":   {"30 | 30 1 2 0", "....."},
		"imported again, and lost":      {"30 31 | 31 32 33 | 1", "..wwwX"},
		"imported again, idle and lost": {"30 31 | 31 = = | 1", "..wwwX"},
		"rebuilt each night":            {"30 | 28 | 31 | 4 | 29 | 1 | 1", "......."},
		"rebuilt each third night":      {"30 = = | 28 = = | 4 = =", "...www..."},
		"rebuilt on weekdays":           {"30 | 28 | 31 | 30 | 29 = = | 4 | 30", "........."},
		"rebuilt, and changed":          {"30 31 | 30 31 | 30 31 | 4 5", "..wwww.."},
		"idle after a trial, and lost":  {"2 | 30 = = | 1", "....X"},
		"no longer rebuilt, and lost":   {"30 | 30 | 30 | 30 31 32 | 1", "......X"},
	} {
		for _, flags := range jobs {
			t.Run(name+" "+flags, func(t *testing.T) {
				withNightlyJob(t, func(j nightlyJob) {
					var got string
					for word := range strings.FieldsSeq(c.story) {
						if word == "|" {
							j.must(os.RemoveAll("a.kv"))
							continue
						}
						j.wait(1)
						if keys, err := strconv.Atoi(word); err == nil {
							j.fill(keys)
						}
						got += j.outcome(strings.Fields(flags)...)
					}
					if got != c.want {
						j.t.Errorf("the nights of %q are %q, want %q", c.story, got, c.want)
					}
				})
			})
		}
	}
}

// A monitor that names no database does not wait for the databases that a job has rebuilt.
func TestMonitorOfRebuiltDatabase(t *testing.T) {
	withNightlyJob(t, func(j nightlyJob) {
		for _, keys := range []int{30, 28, 31, 4} {
			j.wait(1)
			j.must(os.RemoveAll("a.kv"))
			j.fill(keys)
			j.save("--keep", "7d")
			j.run("snapshot", "verify", "--max-age", "26h", "backups")
		}
		if _, errs := j.run("-q", "a.kv", "restore", "backups", "--latest", "--to", "b.kv"); errs != "" {
			j.t.Errorf("restore --latest says %q, want nothing", errs)
		}

		j.wait(2)
		if code, _, _ := j.try(terminal.Streams{}, "snapshot", "verify", "--max-age", "26h", "backups"); code != 1 {
			j.t.Errorf("after the job has stopped, the monitor exits with %d, want 1", code)
		}
	})
}

// A stand-in that has gone again is searched for a key, but does not stop a restore, even if
// another database saves to the same directory.
func TestPastStandIn(t *testing.T) {
	withNightlyJob(t, func(j nightlyJob) {
		j.fill(30)
		j.save()
		j.wait(1)
		j.must(os.Rename("a.kv", "real.kv"))
		j.run("a.kv", "set", "new", "1")
		j.outcome()
		j.must(os.RemoveAll("a.kv"))
		j.must(os.Rename("real.kv", "a.kv"))
		j.busyNights(1, 1)
		j.wait(1)
		j.run("b.kv", "-c", "set x 1; snapshot save backups")

		if _, _, errs := j.try(terminal.Streams{}, "a.kv", "restore", "backups", "--key", "new"); !strings.Contains(errs, "to restore from there") {
			j.t.Errorf("restore --key says %q, want it to name the stand-in's file", errs)
		}
		j.must(os.RemoveAll("a.kv"))
		j.run("a.kv", "restore", "backups")
		j.run("a.kv", "exists", "nights")
	})
}

func TestKeepPrunesTheRoundsOfARebuiltDatabase(t *testing.T) {
	withNightlyJob(t, func(j nightlyJob) {
		j.fill(90)
		j.busyNights(2, 1, "--keep", "3d")
		lasting := j.files()

		// The database shrinks to far less than half of the lasting one.
		var rounds []string
		for keys := 80; keys > 0; keys -= 8 {
			j.wait(1)
			j.must(os.RemoveAll("a.kv"))
			j.fill(keys)
			before := j.files()
			j.run("a.kv", "snapshot", "save", "backups", "--keep", "3d", "--dry-run")
			j.wantFiles(len(before), before...)
			rounds = append(rounds, j.save("--keep", "3d"))
		}
		j.wantFiles(6, slices.Concat(lasting, rounds[:1], rounds[len(rounds)-3:])...)
		if got := j.outcome("--keep", "3d"); got != "." {
			j.t.Errorf("the outcome is %q, want success in silence", got)
		}
	})
}

func TestFirstBackupStaysWhileARuleHasRoom(t *testing.T) {
	withNightlyJob(t, func(j nightlyJob) {
		j.fill(1)
		first := j.save("--keep", "3d")
		j.busyNights(3, 0, "--keep", "3d")
		j.wantFiles(2, first)
		j.busyNights(2, 1, "--keep", "3d")
		if j.wantFiles(3); slices.Contains(j.files(), first) {
			j.t.Errorf("%s stays, although the rule is full", first)
		}
	})
}

func TestIdleDatabaseGetsARepeat(t *testing.T) {
	withNightlyJob(t, func(j nightlyJob) {
		j.fill(1)
		earlierState := j.save()
		j.fill(2)
		first := j.save()
		time.Sleep(19 * time.Hour)
		j.wantFiles(2, j.save())

		for range 3 {
			j.wait(1)
			before := j.files()
			j.run("a.kv", "snapshot", "save", "backups", "--dry-run")
			j.wantFiles(len(before), before...)

			repeat := j.save()
			j.wantFiles(3, earlierState, first, repeat)
			if slices.Contains(before, repeat) {
				j.t.Errorf("the job reports the old file %s, want a new one", repeat)
			}
		}

		// With --keep, a repeat would displace an earlier state.
		j.wait(1)
		before := j.files()
		j.save("--keep", "3")
		j.wantFiles(3, before...)
	})
}

// The restored database may be a test copy, and the original may save only now and then.
func TestKeepWaitsAsLongAsTheEarlierDirectoryHadSaved(t *testing.T) {
	for _, c := range []struct{ weeks, waitDays int }{{0, 2}, {2, 14}, {9, 30}} {
		withNightlyJob(t, func(j nightlyJob) {
			j.busyNights(c.weeks+1, 7, "--keep", "1")
			original := j.files()[0]
			j.must(os.Rename("a.kv", "original"))
			j.run("a.kv", "restore", "backups")
			j.busyNights(c.waitDays-1, 1, "--keep", "1")
			j.wantFiles(2, original)
			j.busyNights(2, 1, "--keep", "1")
			j.wantFiles(1)
		})
	}
}

func TestBackupWithWhatARepairLostStays(t *testing.T) {
	withNightlyJob(t, func(j nightlyJob) {
		j.run("a.kv", "-c", "set tea 10; set rice 4")
		withTea := j.save()
		log, err := os.OpenFile("a.kv/log/00000000000000000001", os.O_WRONLY, 0)
		j.must(err)
		_, err = log.WriteAt([]byte("#"), 36)
		j.must(err)
		j.must(log.Close())
		j.must(destroyParityOf(log.Name()))
		j.must(os.Rename("backups", "elsewhere"))
		j.run("a.kv", "repair", "--apply", "--accept-loss", "1")
		j.must(os.Rename("elsewhere", "backups"))

		// The next snapshot has the same revision, but is pruned as usual.
		j.save("--history", "--keep", "1")
		j.busyNights(10, 9, "--history", "--keep", "1")
		j.wantFiles(2, withTea)
	})
}

func TestBackupWithWhatAFailoverLostStays(t *testing.T) {
	withNightlyJob(t, func(j nightlyJob) {
		failOver := func() (withLostWrites string) {
			stream, _ := j.run("a.kv", "send")
			invoke(j.t, stream, "r.kv", "receive")
			j.run("a.kv", "-c", "incr orders; incr orders; incr orders")
			withLostWrites = j.save("--keep", "2")
			j.must(os.RemoveAll("a.kv"))
			j.must(os.Rename("r.kv", "a.kv"))
			j.run("a.kv", "-y", "config", "replica", "off")
			return withLostWrites
		}
		j.busyNights(3, 1, "--keep", "2")
		withLostWrites := failOver()

		// The new database overtakes the lost one in revisions, and the history that shows the fork expires.
		j.busyNights(5, 1, "--keep", "2")
		j.run("a.kv", "compact", "--keep", "0s", "-y")
		j.busyNights(5, 20, "--keep", "2")
		j.wantFiles(3, withLostWrites)

		// A test machine that fails over all the time does not fill the disk.
		for range 8 {
			failOver()
			j.busyNights(1, 40, "--keep", "2")
		}
		j.wantFiles(4)
	})
}

func TestReadOnlyJobSavesButDoesNotPrune(t *testing.T) {
	withNightlyJob(t, func(j nightlyJob) {
		j.fill(1)
		for range 3 {
			j.wait(1)
			j.save("--readonly")
		}
		j.wantFiles(3)
	})
	withNightlyJob(t, func(j nightlyJob) {
		j.busyNights(2, 1, "--readonly")
		j.fill(1)
		for _, dryRun := range []string{"--dry-run=true", "--dry-run=false"} {
			code, _, errs := j.try(terminal.Streams{}, "--readonly", "a.kv", "snapshot", "save", "--keep", "1", "backups", dryRun)
			if code != 6 || !strings.Contains(errs, "saved, but --keep cannot delete") {
				j.t.Errorf("with %s, the job exits with %d and says %q, want a refusal to prune", dryRun, code, errs)
			}
		}
		j.wantFiles(3)
	})
}

// A job that has never asked for the history stays silent after a restore has cut it.
func TestImpliedHistoryAfterReplace(t *testing.T) {
	withNightlyJob(t, func(j nightlyJob) {
		j.run("a.kv", "-c", "set k 1; config history.keep forever")
		j.busyNights(2, 1, "--keep", "1")
		withHistory := j.files()[0]
		j.run("a.kv", "restore", "--replace", "backups")
		j.busyNights(2, 1, "--keep", "1")
		if _, errs := j.run("-q", "a.kv", "snapshot", "save", "--keep", "1", "backups"); errs != "" {
			j.t.Errorf("the job says %q, want nothing", errs)
		}
		j.wantFiles(2, withHistory)
	})
}

// A rebuilt database may be lost too, and its successors may be lost each night.
func TestKeepSparesARoundBeforeAFarSmallerOne(t *testing.T) {
	withNightlyJob(t, func(j nightlyJob) {
		var rounds []string
		for _, keys := range []int{5, 5, 5, 100, 1, 1, 1, 1, 1} {
			j.wait(1)
			j.must(os.RemoveAll("a.kv"))
			j.fill(keys)
			rounds = append(rounds, j.save("--keep", "2"))
		}
		j.wantFiles(5, rounds[3])
	})
}
