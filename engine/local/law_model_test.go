package local

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/digest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// A modelRun runs random operations on a database, with several DBs as if they were in different
// processes. It has a model of all states.
type modelRun struct {
	t         testing.TB
	r         *rand.Rand
	ctx       context.Context
	fsys      vfs.FS
	dir       string
	clock     *fixture.Clock
	model     *fixture.Model
	dbs       [3]*DB
	from      engine.Rev // the first revision whose state can be read
	disturbed bool       // processes are killed, files replaced and clocks wrong, see handlesRun
	steps     []string

	// skipped maps the first of the revisions that a restore has skipped to the last one.
	skipped map[engine.Rev]engine.Rev
}

// newModelRun returns a run without a database at dir.
func newModelRun(t testing.TB, r *rand.Rand, dir string) *modelRun {
	return &modelRun{t: t, r: r, ctx: t.Context(), fsys: vfs.OS, dir: dir, clock: fixture.NewClock(), model: fixture.NewModel()}
}

// close closes all DBs.
func (m *modelRun) close() {
	for i, db := range m.dbs {
		if db != nil {
			if err := db.Close(); err != nil {
				m.t.Errorf("Close of DB %d: %v", i, err)
			}
			m.dbs[i] = nil
		}
	}
}

// end closes all DBs and removes the database.
func (m *modelRun) end() {
	m.close()
	if err := os.RemoveAll(m.dir); err != nil {
		m.t.Error(err)
	}
}

// skipTo adds the revisions up to last, which a restore has skipped, to the model. There are over a
// million, so they share one state.
func (m *modelRun) skipTo(last engine.Rev) {
	model, n := m.model, int(last-m.model.Rev())
	skipped := map[engine.Rev]engine.Rev{model.Rev() + 1: last}
	maps.Copy(skipped, m.skipped) // A saved state may still refer to the old map.
	m.skipped = skipped

	model.Stamps = append(model.Stamps, slices.Repeat(model.Stamps[model.Rev():], n)...)
	model.States = append(model.States, slices.Repeat(model.States[model.Rev():], n)...)
	model.Writes = append(model.Writes, make([]map[string]*fixture.Cell, n)...)
}

// revisions returns the revisions from 1 on. Of those that a restore has skipped, it has only the
// first and the last.
func (m *modelRun) revisions() (revs []engine.Rev) {
	for rev := engine.Rev(1); rev <= m.model.Rev(); rev = max(rev+1, m.skipped[rev]) {
		revs = append(revs, rev)
	}
	return revs
}

func (m *modelRun) failf(format string, args ...any) {
	m.t.Helper()
	last := m.steps[max(0, len(m.steps)-12):]
	m.t.Fatalf("%s\nlast steps:\n  %s", fmt.Sprintf(format, args...), strings.Join(last, "\n  "))
}

func (m *modelRun) did(format string, args ...any) {
	m.steps = append(m.steps, fmt.Sprintf("%d: ", m.model.Rev())+fmt.Sprintf(format, args...))
}

func (m *modelRun) options() Options {
	return Options{
		Now: m.clock.Now, Author: "w", sizes: lawSizes,
		FS: m.fsys, openAppender: appenderOn(m.fsys),
		Notice: func(s string) {
			isExpected := strings.HasPrefix(s, "created ") || strings.HasPrefix(s, "removed the older replica ")
			if !isExpected && !m.disturbed {
				m.t.Errorf("notice %q, want none", s)
			}
		},
	}
}

func (m *modelRun) db() *DB {
	i := m.r.IntN(len(m.dbs))
	if m.dbs[i] == nil {
		m.dbs[i] = mustOpen(m.t, m.dir, m.options())
	}
	return m.dbs[i]
}

func (m *modelRun) key() string {
	families := []string{"", "", "", "a", "b.c"}
	alphabet := "ab\x00\xff"
	n := 1 + m.r.IntN(3)
	key := make([]byte, n)
	for i := range key {
		key[i] = alphabet[m.r.IntN(len(alphabet))]
	}
	return string(table.AppendKey(nil, families[m.r.IntN(len(families))], string(key)))
}

// writes returns random writes for a transaction.
func (m *modelRun) writes(n int) map[string]*fixture.Cell {
	writes := make(map[string]*fixture.Cell)
	for range n {
		var c *fixture.Cell
		switch k := m.r.IntN(10); {
		case k < 3:
		case k < 5:
			c = &fixture.Cell{Value: m.value(), Expires: max(m.clock.Ms+int64(m.r.IntN(400)-40), 1)}
		default:
			c = &fixture.Cell{Value: m.value()}
		}
		writes[m.key()] = c
	}
	return writes
}

func (m *modelRun) value() string {
	n := m.r.IntN(30)
	if m.r.IntN(40) == 0 {
		n = m.r.IntN(3000)
	}
	return strings.Repeat(string(rune('a'+m.r.IntN(26))), n)
}

// committed adds the writes of a transaction to the model.
func (m *modelRun) committed(db *DB, rev engine.Rev, err error, writes map[string]*fixture.Cell) {
	m.t.Helper()
	if err != nil {
		m.failf("commit of %d keys = %v, want committed", len(writes), err)
	}
	if len(writes) == 0 {
		return
	}
	for ikey, c := range writes {
		if c != nil && c.Expires != 0 && c.Expires <= m.clock.Ms {
			writes[ikey] = nil
		}
	}
	if rev != m.model.Rev()+1 {
		m.failf("commit made revision %d, want %d", rev, m.model.Rev()+1)
	}
	m.model.Made(writes, db.opts.now())
}

func (m *modelRun) step() {
	m.clock.Ms += int64(m.r.IntN(20))
	switch k := m.r.IntN(100); {
	case k < 45:
		m.update()
	case k < 57:
		m.optimistic()
	case k < 67:
		m.load()
	case k < 72 && m.model.Rev() == 0: // there is no database yet
	case k < 70:
		db := m.db()
		m.did("maintain")
		if err := db.maintain(m.ctx, m.r.IntN(4)); err != nil {
			m.failf("maintain: %v", err)
		}
	case k < 72:
		m.compact()
	case k < 80:
		i := m.r.IntN(len(m.dbs))
		if m.dbs[i] != nil {
			m.did("close DB %d", i)
			if err := m.dbs[i].Close(); err != nil {
				m.failf("Close: %v", err)
			}
			m.dbs[i] = nil
		}
	default:
		m.look()
	}
}

func (m *modelRun) update() {
	writes := m.writes(1 + m.r.IntN(4))
	if m.r.IntN(60) == 0 {
		writes = nil
	}
	m.did("update %d", len(writes))
	db := m.db()
	var rev engine.Rev
	err := db.Update(m.ctx, func(tx engine.Tx) error {
		tx.OnCommit(func(r engine.Rev) { rev = r })
		if m.r.IntN(2) == 0 {
			if d := m.get(tx, m.model.Newest().At(m.clock.Ms)); d != "" {
				m.failf("in Update: %s", d)
			}
		}
		return fixture.Put(tx, writes)
	})
	m.committed(db, rev, err, writes)
}

// optimistic runs a transaction of Begin, and other transactions before its commit.
func (m *modelRun) optimistic() {
	db, rev := m.db(), engine.Rev(0)
	tx, err := db.Begin(m.ctx)
	if err != nil {
		m.failf("Begin: %v", err)
	}
	defer tx.Rollback()
	read, now := m.key(), m.clock.Ms
	seen := m.model.Newest().At(now)
	family, key := table.SplitKey([]byte(read))
	e, err := tx.In(string(family)).Get(string(key))
	if c, ok := seen[read]; ok != (err == nil) || (ok && fixture.CellOf(e) != c) {
		m.failf("Begin: Get(%q) = %q, %v, want %q, %t", read, e.Value, err, c.Value, ok)
	}
	before := m.model.Rev()
	for range m.r.IntN(3) {
		m.update()
	}
	if m.r.IntN(4) == 0 {
		m.load()
	}
	touched := false
	for _, s := range m.model.States[before+1:] {
		_, had := m.model.States[before][read]
		c, has := s[read]
		touched = touched || had != has || c != m.model.States[before][read]
	}
	again, err := tx.In(string(family)).Get(string(key))
	if c, ok := seen[read]; ok != (err == nil) || (ok && fixture.CellOf(again) != c) {
		m.failf("Begin, later: Get(%q) = %q, %v, want %q, %t", read, again.Value, err, c.Value, ok)
	}
	writes := m.writes(1 + m.r.IntN(2))
	if err := fixture.Put(tx, writes); err != nil {
		m.failf("write: %v", err)
	}
	tx.OnCommit(func(r engine.Rev) { rev = r })
	err = tx.Commit(m.ctx)
	m.did("optimistic commit from %d: %v", before, err)
	if errors.Is(err, engine.ErrConflict) {
		if m.model.Rev() == before {
			m.failf("Commit = %v, though nothing was committed meanwhile", err)
		}
		if rev != 0 {
			m.failf("Commit = %v, but OnCommit told revision %d", err, rev)
		}
		return
	}
	if touched {
		m.failf("Commit = %v, though %q had changed", err, read)
	}
	m.committed(db, rev, err, writes)
}

func (m *modelRun) load() {
	items := m.writes(1 + m.r.IntN(12))
	if m.r.IntN(2) == 0 {
		maps.Copy(items, m.writes(40)) // enough for a table
	}
	if m.r.IntN(5) == 0 { // large enough for a higher tier
		for _, c := range items {
			if c != nil {
				c.Value = strings.Repeat(c.Value+"x", 100)
			}
		}
	}
	on := []engine.OnConflict{engine.Replace, engine.Keep}[m.r.IntN(2)]
	if on == engine.Keep {
		maps.DeleteFunc(items, func(_ string, c *fixture.Cell) bool { return c == nil })
	}
	writes := m.changes(items, on)
	db := m.db()
	if m.r.IntN(3) == 0 && m.model.Rev() > 0 {
		// As if another process were merging tables, so that the load stays in the log.
		if unlock, err := db.lockTables(m.ctx, 0); unlock != nil && err == nil {
			defer unlock()
		}
	}
	res, err := db.Load(m.ctx, itemsOf(items, m.shuffled(items)), on)
	m.did("load %d, %d changes: %+v", len(items), len(writes), res)
	if n := res.Added + res.Changed + res.Deleted; err == nil && n != int64(len(writes)) {
		m.failf("Load = %+v, want %d changes", res, len(writes))
	}
	m.committed(db, res.Rev, err, writes)
}

// changes returns the writes that a load of items must make.
func (m *modelRun) changes(items map[string]*fixture.Cell, on engine.OnConflict) map[string]*fixture.Cell {
	writes := make(map[string]*fixture.Cell)
	now := m.model.Newest().At(m.clock.Ms)
	for ikey, c := range items {
		old, there := now[ikey]
		gone := c == nil || (c.Expires != 0 && c.Expires <= m.clock.Ms)
		switch {
		case there && (on == engine.Keep || (!gone && old == *c)), !there && gone:
		case gone:
			writes[ikey] = nil
		default:
			writes[ikey] = c
		}
	}
	return writes
}

// itemsOf yields the writes of these internal keys, in their order.
func itemsOf(writes map[string]*fixture.Cell, ikeys []string) iter.Seq2[engine.Write, error] {
	return func(yield func(engine.Write, error) bool) {
		for _, ikey := range ikeys {
			c := writes[ikey]
			family, key := table.SplitKey([]byte(ikey))
			it := engine.Write{Family: string(family), Key: string(key), Delete: c == nil}
			if c != nil {
				it.Value = []byte(c.Value)
				if c.Expires != 0 {
					it.Expires = time.UnixMilli(c.Expires)
				}
			}
			if !yield(it, nil) {
				return
			}
		}
	}
}

// shuffled returns the keys of writes in random order.
func (m *modelRun) shuffled(writes map[string]*fixture.Cell) []string {
	ikeys := slices.Sorted(maps.Keys(writes))
	m.r.Shuffle(len(ikeys), func(i, j int) { ikeys[i], ikeys[j] = ikeys[j], ikeys[i] })
	return ikeys
}

func (m *modelRun) compact() {
	keep := time.Duration(m.r.IntN(2000)) * time.Millisecond
	o := CompactOptions{Keep: &keep}
	if m.r.IntN(2) == 0 {
		o.Keep = nil
	}
	err := m.db().Compact(m.ctx, o)
	info, infoErr := InfoOf(m.fsys, m.dir)
	m.did("compact, keep %v: history from %d", o.Keep != nil, info.HistoryFrom)
	if err := errors.Join(err, infoErr); err != nil {
		m.failf("Compact: %v", err)
	}
	if o.Keep == nil || m.disturbed {
		return
	}
	cutoff := m.clock.Now().Add(-keep)
	for rev := info.HistoryFrom; rev <= m.model.Rev(); rev++ {
		if !m.model.Stamps[rev].Time().After(cutoff) {
			m.failf("Compact keeps revision %d of %v, longer than %v", rev, m.model.Stamps[rev].Time(), cutoff)
		}
	}
}

// compareDigest checks that every flush has advanced the digest, and that it equals one computed from the tables.
func (m *modelRun) compareDigest() {
	for _, db := range m.dbs {
		if db == nil || !db.exists.Load() {
			continue
		}
		if man := checkDigest(m.t, db); digest.Stored(man).Rev != man.Flushed.Rev {
			m.failf("the digest is of revision %d, want %d", digest.Stored(man).Rev, man.Flushed.Rev)
		}
		return
	}
}

// After random operations, the database reads as a model that keeps every state, at every revision
// that the database still has.
func TestLawModel(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "m.kv")
	search.Rounds(t, 2, func(t *testing.T, r *rand.Rand) {
		m := newModelRun(t, r, dir)
		defer m.end()
		for range 100 + r.IntN(400) {
			m.step()
			m.compareDigest()
		}
		m.close()
		m.everything()
	})
}
