package backups

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/vfs"
)

// A world is a directory of backups with a simulated clock. Its snapshots exist only as descriptions, so that they can come from
// any host. Their paths are in a real directory, which gets the last-run file.
type world struct {
	t        *testing.T
	dir      string
	files    []Backup
	warnings int
	saves    int
}

func inWorld(t *testing.T, play func(*world)) {
	synctest.Test(t, func(t *testing.T) { play(&world{t: t, dir: t.TempDir()}) })
}

// at returns the database in a directory, at a host and path. Every directory holds another copy.
func at(directory, host, path uint64) Database {
	d := Database{Name: "app"}
	d.Source, d.Place = fmt.Sprint("id-", directory), manifest.Place{Inode: directory}
	d.Provenance.Location = manifest.Location{Host: host, Path: path}
	return d
}

// save does what Job.Run does for a database that has changed.
func (w *world) save(d Database, keep int) {
	time.Sleep(time.Minute)
	w.saves++
	d.Rev, d.Stamp, d.lastUse = engine.Rev(w.saves), engine.Stamp(w.saves), time.Now()
	saved := d.Backup
	saved.Path, saved.Created = fmt.Sprintf("%s/%d", w.dir, w.saves), time.Now()
	r := jobRun{database: d, dir: openDir{vfs.At(vfs.OS, w.dir)}}
	r.Keep, _ = ParseKeep(fmt.Sprint(keep))
	own := d.SeriesIn(w.files)
	if err := saved.recordConcurrent(d.instance(), d.separateInstances(w.files, own), w.files); err != nil {
		w.t.Fatal(err)
	}
	r.warnOfGrowth(w.files, saved)
	w.warnings += len(r.notices)
	unwanted := Series(d.snapshotsToPrune(slices.Insert(own, 0, saved), r.Keep))
	w.files = slices.DeleteFunc(append(w.files, saved), func(b Backup) bool { return unwanted.has(&b) })
}

// nights lets each of the databases save once a day.
func (w *world) nights(n, keep int, databases ...Database) {
	for range n {
		time.Sleep(day)
		for _, d := range databases {
			w.save(d, keep)
		}
	}
}

// wantFiles compares the remaining files, which are named after the number of their save.
func (w *world) wantFiles(want string) {
	w.t.Helper()
	var names []string
	for _, b := range w.files {
		names = append(names, fmt.Sprint(b.Rev))
	}
	if got := strings.Join(names, " "); got != want {
		w.t.Errorf("the files are %q, want %q", got, want)
	}
}

// wantQuestion checks whether restore asks after the loss of a database.
func (w *world) wantQuestion(lost Database, want bool) {
	w.t.Helper()
	lost.Source, lost.Place = "", manifest.Place{}
	var o Request
	if why := o.checkOtherInstances(lost, lost.SeriesIn(w.files), w.files, timelineOf(w.files, lost)); (why != nil) != want {
		w.t.Errorf("checkOtherInstances() = %v, want a problem: %v", why, want)
	}
}

func TestConcurrentCopiesKeepTheirOwnFiles(t *testing.T) {
	inWorld(t, func(w *world) {
		production, staging := at(1, 1, 1), at(2, 1, 1)
		w.nights(3, 3, production)
		w.save(staging, 1)
		w.wantFiles("1 2 3 4")
		w.nights(1, 3, production)
		w.nights(5, 1, staging) // production is switched off meanwhile
		w.wantFiles("2 3 5 10")
		w.wantQuestion(production, true)
		w.nights(5, 1, at(3, 1, 1)) // staging is restored, and has still nothing to do with production
		w.wantFiles("2 3 5 15")
	})
}

func TestOldTestRestoreIsDisregarded(t *testing.T) {
	for _, c := range []struct {
		age         time.Duration // of the second copy at its last save
		nights      int
		isAmbiguous bool
	}{{day, 20, true}, {day, 40, false}, {300 * day, 40, true}} {
		inWorld(t, func(w *world) {
			original, secondCopy := at(1, 1, 1), at(2, 1, 1)
			w.nights(1, 3, original)
			secondCopy.Place.Born = time.Now().Add(day - c.age).UnixNano()
			w.nights(1, 3, secondCopy)
			w.nights(c.nights, 3, original)
			w.wantQuestion(original, c.isAmbiguous)
			var o Request
			if _, why := o.choose(choiceInput{all: w.files}); (why != nil) != c.isAmbiguous {
				w.t.Errorf("%+v: choose() = %v for an unnamed database", c, why)
			}
		})
	}
}

func TestRestoredDatabasePrunesAfterTwoDays(t *testing.T) {
	inWorld(t, func(w *world) {
		w.nights(2, 2, at(1, 1, 1))
		w.nights(1, 1, at(2, 1, 1))
		w.wantFiles("1 2 3")
		w.nights(1, 1, at(2, 1, 1))
		w.wantFiles("4")
		w.wantQuestion(at(2, 1, 1), false)
	})
}

func TestEarlierPathIsPrunedAfterAMonth(t *testing.T) {
	inWorld(t, func(w *world) {
		w.nights(3, 3, at(1, 1, 1))
		w.nights(29, 1, at(1, 1, 2))
		w.wantFiles("1 2 3 32")
		w.nights(1, 1, at(1, 1, 2))
		w.wantFiles("3 33")
	})
}

func TestMoveOrTestCopy(t *testing.T) {
	inWorld(t, func(w *world) {
		original, other := at(1, 1, 1), at(2, 1, 2)
		w.nights(2, 1, original)
		w.nights(2, 1, other)
		w.wantQuestion(original, true)
		w.wantQuestion(other, false)
		w.nights(1, 1, original, other)
		w.wantQuestion(original, false)
		w.save(at(3, 1, 2), 1) // the test copy is refreshed
		w.wantQuestion(original, false)
	})
}

func TestAlternatingHostNamesAreOneSeries(t *testing.T) {
	inWorld(t, func(w *world) {
		w.nights(3, 9, at(1, 1, 1), at(1, 2, 1))
		if n := len(allSeries(w.files)); n != 1 {
			t.Errorf("there are %d series, want 1", n)
		}
	})
}

func TestCloneIsProvenByItsHistory(t *testing.T) {
	d := at(1, 1, 1)
	d.Rev, d.Stamp, d.follows = 5, 50, func(*Backup) error { return engine.ErrHistoryGone }
	for _, c := range []struct {
		rev   engine.Rev
		stamp engine.Stamp
		isOwn bool
	}{{4, 40, true}, {6, 60, true}, {5, 49, false}, {6, 49, false}} {
		b := at(1, 2, 1).Backup
		b.Rev, b.Stamp = c.rev, c.stamp
		if own := d.SeriesIn([]Backup{b}); (own != nil) != c.isOwn {
			t.Errorf("SeriesIn(revision %d, stamp %d) = %v, want it to be own: %v", c.rev, c.stamp, own, c.isOwn)
		}
	}
}

func TestGrowthIsNeverSilent(t *testing.T) {
	for name, c := range map[string]struct {
		play func(*world)
		want int
	}{
		"a new container every night": {func(w *world) {
			for i := range uint64(25) {
				w.nights(1, 3, at(i+1, i+1, 1))
			}
		}, 3},
		"a fixed host name": {func(w *world) {
			for i := range uint64(25) {
				w.nights(1, 3, at(i+1, 1, 1))
			}
		}, 0},
		"a new host name with a volume": {func(w *world) {
			for i := range uint64(25) {
				w.nights(1, 3, at(1, i+1, 1))
			}
		}, 0},
		"one move": {func(w *world) {
			w.nights(20, 20, at(1, 1, 1))
			time.Sleep(9 * day)
			w.nights(40, 3, at(2, 2, 1))
		}, 0},
		"a new member of a fleet that saves weekly": {func(w *world) {
			for range 2 {
				for i := range uint64(8) {
					w.save(at(i+1, i+1, 1), 1)
				}
				time.Sleep(6 * day)
			}
			w.save(at(9, 9, 1), 1)
		}, 0},
	} {
		inWorld(t, func(w *world) {
			c.play(w)
			if w.warnings != c.want {
				w.t.Errorf("%s: %d warnings, want %d", name, w.warnings, c.want)
			}
		})
	}
}
