package local

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/history"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// The values of sizes.longScan that force each way of finding the changed keys.
const (
	preferLog  = 0
	onlyTables = math.MaxInt64
)

// changedKeys returns the keys that eachChanged finds, each with the revision of its version.
func changedKeys(ctx context.Context, db *DB, query table.Query, window view.Window) (keys []string, err error) {
	core := &txCore{db: db}
	defer core.release()
	err = core.eachChanged(ctx, &query, window, func(v *table.Version) (bool, error) {
		keys = append(keys, fmt.Sprintf("%q@%d", v.Key, v.Rev))
		return true, nil
	})
	return keys, err
}

// changedKeysByDecoding is like changedKeys, but decodes every version of every table.
func changedKeysByDecoding(ctx context.Context, base *view.Base, query table.Query, window view.Window) (keys []string, err error) {
	sources, err := base.Sources(&query, window.UpTo)
	if err != nil {
		return nil, err
	}
	last := ""
	err = table.Each(ctx, table.Merge(sources, query.Reverse), func(v *table.Version) error {
		if window.Has(v) && string(v.Key) != last {
			last = string(v.Key)
			keys = append(keys, fmt.Sprintf("%q@%d", v.Key, v.Rev))
		}
		return nil
	})
	return keys, err
}

// randomChanges returns a query for keys, and a window of readable revisions that is mostly short.
func (m *modelRun) randomChanges(first, newest engine.Rev) (table.Query, view.Window) {
	var window view.Window
	window.After = first + engine.Rev(m.r.Uint64N(uint64(newest-first)+1))
	length := []int{1, 1, 3, 30}[m.r.IntN(4)]
	window.UpTo = min(newest, window.After+engine.Rev(length))
	if m.r.IntN(2) == 0 {
		window.Alive = m.clock.Ms - m.r.Int64N(2000)
		window.Expired = window.Alive + m.r.Int64N(500)
	}
	query := table.Query{KeysOnly: true, Reverse: m.r.IntN(4) == 0}
	if lo, hi := m.key(), m.key(); lo < hi {
		query.Lo, query.Hi = []byte(lo), []byte(hi)
	}
	if m.r.IntN(4) == 0 {
		query.Match = func(key []byte) bool { return len(key) != 2 }
	}
	return query, window
}

// compareChangedKeys tries both ways on some windows. It returns how many the log could answer.
func (m *modelRun) compareChangedKeys() (inLog int) {
	db := mustOpen(m.t, m.dir, m.options())
	defer db.Close()
	base, end, err := db.pinNewest()
	if err != nil {
		m.failf("pinNewest: %v", err)
	}
	defer base.Release()
	for range 20 {
		query, window := m.randomChanges(base.Man.FirstReadable(), end.Rev)
		want, err := changedKeysByDecoding(m.ctx, base, query, window)
		if err != nil {
			m.failf("decode %+v: %v", window, err)
		}
		for way, longScan := range map[string]int64{"log": preferLog, "tables": onlyTables} {
			db.opts.sizes.longScan = longScan
			if got, err := changedKeys(m.ctx, db, query, window); err != nil || !slices.Equal(got, want) {
				m.failf("the %s gives for %+v in %q to %q: %v, %v, want %v", way, window, query.Lo, query.Hi, got, err, want)
			}
		}
		if _, ok := base.KeysInLog(m.ctx, db.dir, &query, window); ok {
			inLog++
		}
	}
	return inLog
}

// The log and the tables name the same changed keys as a scan that decodes every version, whatever
// was loaded, flushed, merged, trimmed or forgotten before.
func TestLawLogAndTablesGiveSameKeys(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "m.kv")
	search.Rounds(t, 4, func(t *testing.T, r *rand.Rand) {
		m := newModelRun(t, r, dir)
		defer m.end()
		commit := func() { fixture.MustUpdate(t, m.db(), m.writes(1+r.IntN(4))) }
		commit()
		for step, inLog := 0, 0; step < 200 || inLog < 50; step++ {
			m.clock.Ms += r.Int64N(20)
			var err error
			switch what := r.IntN(100); {
			case what < 70:
				commit()
			case what < 76:
				items := m.writes(40)
				_, err = m.db().Load(m.ctx, itemsOf(items, m.shuffled(items)), engine.Replace)
			case what < 84:
				err = m.db().maintain(m.ctx, r.IntN(4))
			case what < 86:
				err = m.db().Compact(m.ctx, CompactOptions{})
			case what < 87:
				compactAll(t, m.db())
			case what < 88:
				m.close()
				family, key := table.SplitKey([]byte(m.key()))
				err = Forget(m.ctx, dir, string(family), []string{string(key)}, m.options())
			default:
				inLog += m.compareChangedKeys()
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	})
}

// wantChangedKey checks that a revision of a rebuiltDB has changed its one key.
func (d *rebuiltDB) wantChangedKey(rev engine.Rev) {
	d.t.Helper()
	o := d.o
	o.sizes.longScan = preferLog
	var got []string
	err := openTest(d.t, d.path, o).View(d.t.Context(), func(tx engine.Tx) error {
		return tx.(history.Tx).ChangedKeys(rev-1, rev, func(_, key string) (bool, error) {
			got = append(got, key)
			return true, nil
		})
	})
	if want := []string{fmt.Sprint("k", rev)}; err != nil || !slices.Equal(got, want) {
		d.t.Errorf("ChangedKeys of revision %d = %q, %v, want %q", rev, got, err, want)
	}
}

// The placeholder for a lost record is empty, but the tables still have the write.
func TestChangedKeysOfLostRecord(t *testing.T) {
	d := newRebuiltDB(t)
	loseRecord(t, d.path, valueOfRev(5))
	d.wantChangedKey(5)
}

func TestChangedKeysOfDamagedRecord(t *testing.T) {
	d := newRebuiltDB(t)
	d.damageRecord(5)
	d.wantChangedKey(5)
}

func TestChangedKeysNeedNoTable(t *testing.T) {
	d := newRebuiltDB(t)
	if err := os.RemoveAll(filepath.Join(d.path, table.Dir)); err != nil {
		t.Fatal(err)
	}
	d.wantChangedKey(5)
}

// A scan that finds no changed key yields nothing, so the tables must look at the context.
func TestChangedKeysCanBeCanceled(t *testing.T) {
	d := newRebuiltDB(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := changedKeys(ctx, openTest(t, d.path, d.o), table.Query{KeysOnly: true}, view.Window{After: 4, UpTo: 5})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("eachChanged = %v, want %v", err, context.Canceled)
	}
}

// Lookups at a flushed revision do not load the tail, however many there are.
func TestLookupInPastSkipsTail(t *testing.T) {
	d := newRebuiltDB(t)
	fixture.MustUpdate(t, openTest(t, d.path, d.o), set(0, 1, 1))
	counter := &readCounter{FS: vfs.OS}
	err := openTest(t, d.path, Options{FS: counter}).View(t.Context(), func(tx engine.Tx) error {
		before := counter.reads
		for range 2 * view.MaxPasses {
			if _, err := tx.(history.Tx).VersionAt("", "k5", inheritedCommits); err != nil {
				return err
			}
		}
		if counter.reads != before {
			t.Errorf("the lookups have read the log %d times, want 0", counter.reads-before)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// A readCounter counts the reads of the segments in log/.
type readCounter struct {
	vfs.FS
	reads int
}

func (c *readCounter) Open(name string) (vfs.File, error) {
	f, err := c.FS.Open(name)
	if err != nil || filepath.Base(filepath.Dir(name)) != log.Dir {
		return f, err
	}
	return countedFile{f, &c.reads}, nil
}

type countedFile struct {
	vfs.File
	reads *int
}

func (f countedFile) ReadAt(b []byte, offset int64) (int, error) {
	*f.reads++
	return f.File.ReadAt(b, offset)
}
