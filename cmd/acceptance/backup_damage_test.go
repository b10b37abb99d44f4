package acceptance

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/engine/disk/table/tabletest"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// newBackupLife returns a database that does not exist yet, and an empty directory for its backups.
func newBackupLife(t *testing.T, r *rand.Rand) *backupLife {
	l := &backupLife{t: t, r: r, home: testenv.MemoryDir(t)}
	l.variables = map[string]string{"KVSH_DB": l.home + "/app.kv", "BACKUPS": l.home + "/backups"}
	l.must(os.Mkdir(l.variables["BACKUPS"], 0o700))
	return l
}

func (l *backupLife) snapshots() []string {
	files, err := filepath.Glob(l.variables["BACKUPS"] + "/*.kvs")
	l.must(err)
	return files
}

// writeRandomly commits some transactions with random keys, and applies them to want.
func (l *backupLife) writeRandomly(want map[string]string, n int) {
	var script strings.Builder
	for range n {
		key := fmt.Sprintf("k%03x", l.r.IntN(300))
		if _, ok := want[key]; ok && l.r.IntN(3) == 0 {
			delete(want, key)
			fmt.Fprintln(&script, "del", key)
			continue
		}
		want[key] = fmt.Sprintf("%x", l.r.Uint64()) + strings.Repeat("x", l.r.IntN(200))
		fmt.Fprintln(&script, "set", key, want[key])
	}
	if _, stderr, status := l.try(script.String(), "-q"); status != 0 {
		l.must(fmt.Errorf("exit status %d: %s", status, stderr))
	}
}

// damageOneFile flips a bit, zeroes a sector, truncates or removes one file of the database.
func (l *backupLife) damageOneFile() (path, harm string) {
	var files []string
	l.must(filepath.WalkDir(l.db(), func(path string, d fs.DirEntry, err error) error {
		if info, _ := os.Stat(path); err == nil && !d.IsDir() && info.Size() > 0 {
			files = append(files, path)
		}
		return err
	}))
	path = files[l.r.IntN(len(files))]
	b, err := os.ReadFile(path)
	l.must(err)
	at := l.r.IntN(tabletest.FooterEnd(b))
	if at%4 != 0 { // Sometimes keep the parity, so that the sector may be rebuilt.
		l.must(destroyParityOf(path))
		b, err = os.ReadFile(path)
		l.must(err)
	}
	switch harm = []string{"flip", "zero", "truncate", "remove"}[l.r.IntN(4)]; harm {
	case "flip":
		b[at] ^= 1 << l.r.IntN(8)
	case "zero":
		clear(b[at:min(at+512, len(b))])
	case "truncate":
		b = b[:at]
	case "remove":
		l.must(os.Remove(path))
		return path, harm
	}
	l.must(os.WriteFile(path, b, 0o600))
	return path, fmt.Sprint(harm, " at ", at)
}

// Under any single damage, a saved file holds exactly the true values. If the damage is in the history,
// there is such a file.
func TestLawDamagedSaveIsTrue(t *testing.T) {
	t.Parallel()
	search.Rounds(t, testenv.SizeFor(t, 1, 8), func(t *testing.T, r *rand.Rand) {
		l, want := newBackupLife(t, r), make(map[string]string)
		for range 3 {
			l.writeRandomly(want, 150)
			l.run("-q compact")
		}
		l.writeRandomly(want, r.IntN(40))
		var lines []string
		for key, value := range want {
			lines = append(lines, key+"\t"+value+"\n")
		}
		slices.Sort(lines)
		intact := l.home + "/intact.kv"
		l.must(os.Rename(l.db(), intact))
		outcomes := make(map[string]int)
		for range testenv.SizeFor(t, 10, 50) {
			l.must(os.CopyFS(l.db(), os.DirFS(intact)))
			path, harm := l.damageOneFile()
			_, stderr, status := l.try("", "-q snapshot save --history $BACKUPS")
			saved := l.snapshots()
			outcomes[fmt.Sprintf("status %d with %d files", status, len(saved))]++
			if inHistory := filepath.Base(filepath.Dir(path)) == "history"; len(saved) == 0 && (status == 0 || inHistory) {
				t.Errorf("%s in %s: nothing is saved, with exit status %d: %s", harm, path, status, stderr)
			}
			for _, file := range saved {
				if l.run(file+" list -v") != strings.Join(lines, "") {
					t.Errorf("%s in %s: the snapshot has other values; exit status %d: %s", harm, path, status, stderr)
				}
				l.must(os.Remove(file))
			}
			l.must(os.RemoveAll(l.db()))
		}
		t.Log(outcomes)
	})
}

// The README's cron line runs for a month after a bit has flipped in the history.
func TestMonthWithDamagedHistory(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	save := "-q " + regexp.MustCompile(`snapshot save --history --keep \S+`).FindString(string(readme)) + " $BACKUPS"
	const monitor, maxStopgaps = "-q snapshot verify --max-age 26h $BACKUPS", 7 + 4 + 6
	search.Rounds(t, 1, func(t *testing.T, r *rand.Rand) {
		l, want := newBackupLife(t, r), make(map[string]string)
		synctest.Test(t, func(t *testing.T) {
			l.t = t
			passDay := func() {
				l.day++
				time.Sleep(24 * time.Hour)
				l.writeRandomly(want, 20)
			}
			for range 10 {
				passDay()
				l.run("-q compact")
				l.run(save)
			}
			before, log := l.snapshots(), l.run("log")
			segments, _ := filepath.Glob(l.db() + "/history/*")
			b, err := os.ReadFile(segments[0])
			l.must(err)
			b[36] ^= 1
			l.must(os.WriteFile(segments[0], b, 0o600))

			for range 31 {
				passDay()
				if _, stderr, status := l.try("", save); status != 4 {
					t.Fatalf("day %d: the job exits with %d, want 4: %s", l.day, status, stderr)
				}
				restored := l.home + "/restored.kv"
				l.run("-q restore $BACKUPS --to " + restored)
				if l.run(restored+" list -v") != l.run("list -v") {
					t.Errorf("day %d: the restored database differs", l.day)
				}
				l.must(os.RemoveAll(restored))
				time.Sleep(5 * time.Hour)
				if _, stderr, status := l.try("", monitor); status != 1 {
					t.Errorf("day %d: the monitor exits with %d, want 1: %s", l.day, status, stderr)
				}
			}
			after := l.snapshots()
			t.Logf("%d files before the damage, %d after the month", len(before), len(after))
			if !slices.Equal(after[:len(before)], before) || len(after) > len(before)+maxStopgaps {
				t.Errorf("the directory has %q, want %q and at most %d more", after, before, maxStopgaps)
			}

			l.run("-q repair --from $BACKUPS --apply")
			repaired := strings.Split(l.run("log"), "\n")
			for line := range strings.SplitSeq(log, "\n") {
				if !slices.Contains(repaired, line) {
					t.Fatalf("after the repair, the log lacks %q", line)
				}
			}
			l.run(save)
			l.run(monitor)
		})
	})
}
