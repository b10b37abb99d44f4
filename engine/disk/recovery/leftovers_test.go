package recovery_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/recovery"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// A ledger writes to a database with small files, and remembers what it has committed.
type ledger struct {
	t     *testing.T
	r     *rand.Rand
	dir   string
	clock *fixture.Clock

	values    map[string]string
	committed map[string]bool // the values of all commits, each of which is unique
	written   int

	// isUpdatedCopy means that log/ may also have segments that have since moved to history/.
	isUpdatedCopy bool
}

func newLedger(t *testing.T, r *rand.Rand) *ledger {
	return &ledger{
		t: t, r: r, dir: filepath.Join(fixture.Dir(t), "a.kv"), clock: fixture.NewClock(),
		values: make(map[string]string), committed: make(map[string]bool),
	}
}

// with opens the database for one call of f, as a command does.
func (l *ledger) with(f func(*local.DB) error) error {
	sizes := fixture.SmallSizes
	sizes.Keep = 1 << 30
	db, err := local.Open(l.dir, localtest.WithSizes(local.Options{Now: l.clock.Now}, sizes))
	if err != nil {
		return err
	}
	return errors.Join(f(db), db.Close())
}

func (l *ledger) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *ledger) newWrite() (key, value string) {
	l.clock.Ms += 10
	l.written++
	return fmt.Sprint("key:", l.r.IntN(30)), fmt.Sprintf("%-*d", 20+l.r.IntN(300), l.written)
}

// write commits some transactions in one process, and stops at the first error.
func (l *ledger) write(count int) error {
	return l.with(func(db *local.DB) error {
		for range count {
			key, value := l.newWrite()
			if err := engine.Set(l.t.Context(), db, key, []byte(value)); err != nil {
				return err
			}
			l.values[key], l.committed[value] = value, true
		}
		return nil
	})
}

func (l *ledger) compact() error {
	return l.with(func(db *local.DB) error { return db.Compact(l.t.Context(), local.CompactOptions{}) })
}

// kill leaves the files of a writer that was killed just before it acknowledged a group commit.
func (l *ledger) kill(count int) {
	var beforeMaintenance fixture.Image
	mark := fixture.ReadImage(l.t, l.dir)[log.MarkFile]
	l.must(l.with(func(db *local.DB) error {
		return db.UpdateGroup(l.t.Context(), func(g *local.Group) {
			for range count {
				key, value := l.newWrite()
				_, err := g.Update(l.t.Context(), func(tx engine.Tx) error {
					tx.OnCommit(func(engine.Rev) { beforeMaintenance = fixture.ReadImage(l.t, l.dir) })
					return tx.Set(key, []byte(value))
				})
				l.must(err)
			}
		})
	}))
	beforeMaintenance[log.MarkFile] = mark
	beforeMaintenance.Write(l.t, l.dir)
}

// live gives the database a random past, and returns its files.
func (l *ledger) live() fixture.Image {
	l.must(l.write(1 + l.r.IntN(10)))
	early := fixture.ReadImage(l.t, l.dir)
	for range 2 + l.r.IntN(4) {
		switch l.r.IntN(6) {
		case 0:
			l.must(l.compact())
		case 1:
			l.clock.Ms += 25 * 3600 * 1000 // The next write begins a segment, and flushes.
		default:
			l.must(l.write(1 + l.r.IntN(25)))
		}
	}

	switch l.r.IntN(4) {
	case 0:
		l.must(l.write(1))
		l.kill(1 + l.r.IntN(8))
	case 1:
		// After a restart, the writer checks more of the log.
		img := fixture.ReadImage(l.t, l.dir)
		img[log.MarkFile] = fixture.AsOtherBoot(l.t, img[log.MarkFile])
		return img
	case 2:
		// The database is a copy that rsync has updated, so log/ still has its early segments.
		l.isUpdatedCopy = true
		maps.Copy(early, fixture.ReadImage(l.t, l.dir))
		return early
	}
	return fixture.ReadImage(l.t, l.dir)
}

// tryWrites runs some commands that write. Each either succeeds or reports damage.
func (l *ledger) tryWrites() {
	for range 1 + l.r.IntN(3) {
		var err error
		switch l.r.IntN(4) {
		case 0:
			err = l.compact()
		case 1:
			err = l.write(1)
		default:
			err = l.write(2 + l.r.IntN(20))
		}
		if !errors.Is(err, engine.ErrDamaged) {
			l.must(err)
		}
	}
}

// hasCommitted reports whether some bytes of the log have a committed transaction.
func (l *ledger) hasCommitted(data []byte) bool {
	isCommitted := func(op log.Operation) bool { return l.committed[string(op.Value)] }
	return slices.ContainsFunc(log.Salvage(data), func(f log.Fragment) bool { return slices.ContainsFunc(f.Ops, isCommitted) })
}

// checkNothingDisowned checks that no committed transaction is in quarantine/ or counts as uncommitted.
func (l *ledger) checkNothingDisowned(what string) {
	l.t.Helper()
	if slices.ContainsFunc(fixture.ReadImage(l.t, l.dir).Quarantined(), l.hasCommitted) {
		l.t.Fatalf("%s: quarantine/ has a committed transaction", what)
	}

	remnants, err := repair.Remnants(l.t.Context(), nil, l.dir)
	l.must(err)
	for _, remnant := range remnants {
		transactions, err := remnant.Transactions(l.t.Context())
		l.must(err)
		for _, u := range transactions {
			if slices.ContainsFunc(u.Writes, func(w engine.Write) bool { return l.committed[string(w.Value)] }) {
				l.t.Fatalf("%s: revision %d in %s counts as uncommitted", what, u.Rev, u.File)
			}
		}
	}
}

// checkWhole checks that the database is undamaged, and has every committed value.
func (l *ledger) checkWhole(what string) {
	l.t.Helper()
	report, err := repair.Check(l.t.Context(), nil, l.dir, true)
	if err != nil || report.Verdict == repair.VerdictDamaged {
		l.t.Fatalf("%s: Check = %v, %v, want no damage", what, report.Faults, err)
	}

	l.must(l.with(func(db *local.DB) error {
		return db.View(l.t.Context(), func(tx engine.Tx) error {
			for key, want := range l.values {
				if got, err := tx.Get(key); err != nil || string(got.Value) != want {
					return fmt.Errorf("%s: Get(%q) = %.9q, %v, want %.9q", what, key, got.Value, err, want)
				}
			}
			return nil
		})
	}))
}

// Moving a file out of log/, history/ or tables/ does no lasting harm. Writers never mistake a
// committed transaction for an uncommitted one, and the database is intact once the file is back.
//
// The law needs a MARK that covers the last commit. Without one, a log that lacks its newest
// segment looks exactly like a log that has ended earlier.
func TestLawFileMovedAway(t *testing.T) {
	search.Rounds(t, 24, func(t *testing.T, r *rand.Rand) {
		l := newLedger(t, r)
		img := l.live()
		values, committed := l.values, l.committed

		for _, name := range slices.Sorted(maps.Keys(img)) {
			isDataFile := slices.Contains([]string{log.Dir, log.HistoryDir, table.Dir}, path.Dir(name))
			if !isDataFile || strings.HasSuffix(name, "/") {
				continue
			}
			if l.isUpdatedCopy && len(img[name]) == 0 {
				// The log then goes on in an early segment, whose duplicate must leave history/.
				continue
			}
			l.values, l.committed = maps.Clone(values), maps.Clone(committed)
			img.Write(t, l.dir)
			file := filepath.Join(l.dir, name)

			l.must(os.Remove(file))
			l.tryWrites()
			l.checkNothingDisowned("without " + name)

			// Nothing refers to a segment without a commit, so the log may go on without it, and may
			// even use its name again.
			isNeeded := path.Dir(name) == table.Dir || l.hasCommitted(img[name])
			if _, err := os.Stat(file); err == nil && !isNeeded {
				continue
			}
			l.must(os.WriteFile(file, img[name], 0o600))
			l.checkNothingDisowned("with " + name + " back")
			if isNeeded {
				l.checkWhole("with " + name + " back")
			}

			l.tryWrites()
			l.checkNothingDisowned("after writes with " + name + " back")
		}
	})
}

// withMisplacedSegment returns a ledger whose first segment is in history/ instead of log/.
func withMisplacedSegment(t *testing.T) *ledger {
	l := newLedger(t, search.Rand(t))
	l.must(l.with(func(db *local.DB) error {
		for range 12 {
			_, value := l.newWrite()
			value = fmt.Sprintf("%-200.10s", value)
			fixture.Update(t, db, func(_ context.Context, tx engine.Tx) error { return tx.Set("k", []byte(value)) })
			l.committed[value] = true
		}
		return nil
	}))
	name := log.SegmentName(1)
	l.must(os.Rename(filepath.Join(l.dir, log.Dir, name), filepath.Join(l.dir, log.HistoryDir, name)))
	return l
}

// A segment that is put back into history/ instead of log/ stays there, and a check says where it belongs.
func TestMisplacedSegmentIsNoLeftover(t *testing.T) {
	l := withMisplacedSegment(t)
	report, err := repair.Check(t.Context(), nil, l.dir, false)
	if err != nil || len(report.Faults) != 1 || !strings.Contains(report.Faults[0].Reason, "belong in log/") {
		t.Errorf("Check = %v, %v, want only that the segment belongs in log/", report.Faults, err)
	}
	l.must(l.write(2))
	l.checkNothingDisowned("after two writes")
}

func TestLeftovers(t *testing.T) {
	l := newLedger(t, search.Rand(t))
	l.must(l.with(func(db *local.DB) error {
		for range 9 {
			fixture.Update(t, db, fixture.SetKey("k"))
		}
		return nil
	}))
	data := fixture.ReadImage(t, l.dir)[log.Dir+"/"+log.SegmentName(1)]
	records := log.Salvage(data)

	// A span is a segment with the revisions from its first number to its second. The log ends in
	// the last segment of log/.
	type span [2]engine.Rev
	for _, c := range []struct {
		name       string
		flushed    engine.Rev
		history    span
		log        []span
		isLeftover bool
	}{
		{"flushed", 3, span{1, 3}, []span{{4, 6}}, false},
		{"past the end", 0, span{7, 9}, []span{{1, 5}}, true},
		{"longer than its twin", 2, span{1, 6}, []span{{1, 4}}, true},
		{"twin of the last segment", 3, span{1, 3}, []span{{1, 3}}, true},
		{"twin of an unflushed segment", 2, span{1, 3}, []span{{1, 3}, {4, 6}}, true},
		{"before a gap", 4, span{1, 3}, []span{{7, 9}}, false},
		{"flushed twin before a gap", 4, span{1, 3}, []span{{1, 3}, {7, 9}}, false},
		{"inside a gap", 0, span{4, 6}, []span{{1, 3}, {7, 9}}, false},
	} {
		img := fixture.Image{log.Dir + "/": nil, log.HistoryDir + "/": nil}
		add := func(folder string, s span) {
			img[folder+"/"+log.SegmentName(s[0])] = data[records[s[0]-1].Offset:records[s[1]-1].End]
		}
		add(log.HistoryDir, c.history)
		end := recovery.LogEnd{Man: &manifest.Manifest{Flushed: log.Position{Rev: c.flushed}}}
		for _, s := range c.log {
			add(log.Dir, s)
			end.Firsts = append(end.Firsts, s[0])
			end.End = log.Position{Segment: s[0], Rev: s[1]}
		}
		img.Write(t, l.dir)

		got, err := end.Leftovers(vfs.At(vfs.OS, l.dir))
		if err != nil || (len(got) > 0) != c.isLeftover {
			t.Errorf("%s: Leftovers = %v, %v, want a leftover: %t", c.name, got, err, c.isLeftover)
		}
	}
}
