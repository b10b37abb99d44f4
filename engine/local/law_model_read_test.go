package local

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
)

// TestLawModel reads with these functions, and compares the results with the model.

// look compares a part of the newest state or of an earlier one.
func (m *modelRun) look() {
	db := m.db()
	at := engine.Newest
	if m.r.IntN(3) > 0 && m.model.Rev() > 0 {
		revs := m.revisions()
		at = revs[m.r.Uint64N(uint64(len(revs)))]
	}
	err := db.ViewAt(m.ctx, at, func(tx engine.Tx) error {
		if want := m.model.Rev(); at == engine.Newest && tx.Rev() != want {
			m.failf("the newest revision is %d, want %d", tx.Rev(), want)
		}
		want, unsure := m.want(at), m.unsure(at)
		if key := m.key(); !unsure[key] {
			if d := m.getKey(tx, key, want); d != "" {
				m.failf("revision %d: %s", at, d)
			}
		}
		if len(unsure) == 0 {
			if d := m.scan(tx, want); d != "" {
				m.failf("revision %d: %s", at, d)
			}
		}
		return nil
	})
	if errors.Is(err, engine.ErrHistoryGone) && at != engine.Newest {
		m.from = max(m.from, at+1)
		return
	}
	if err != nil || (at != engine.Newest && at < m.from) {
		m.failf("ViewAt(%d) = %v, revisions up to %d were gone", at, err, m.from-1)
	}
}

func (m *modelRun) want(at engine.Rev) fixture.State {
	if at == engine.Newest {
		return m.model.Newest().At(m.clock.Ms)
	}
	if m.disturbed {
		return m.model.States[at].At(m.seenAt(at))
	}
	return m.model.Past(at)
}

// seenAt returns the time that decides which keys have expired in an earlier state. Clocks may have
// been wrong.
func (m *modelRun) seenAt(at engine.Rev) int64 {
	return m.model.Stamps[at].Time().UnixMilli()
}

// unsure returns the keys of an earlier state that may be missing, because a merge may have dropped
// them: they had expired at an earlier commit, whose clock was ahead.
func (m *modelRun) unsure(at engine.Rev) map[string]bool {
	if !m.disturbed || at == engine.Newest {
		return nil
	}
	seen, latest := m.model.Stamps[at].Time(), time.Time{}
	for _, rev := range m.revisions() {
		if t := m.model.Stamps[rev].Time(); rev < at && t.After(latest) {
			latest = t
		}
	}
	if !latest.After(seen) {
		return nil
	}
	keys := make(map[string]bool)
	for ikey, c := range m.model.States[at] {
		if c.Expires > seen.UnixMilli() && c.Expires <= latest.UnixMilli() {
			keys[ikey] = true
		}
	}
	return keys
}

// get compares a random key.
func (m *modelRun) get(tx engine.Tx, want fixture.State) string {
	return m.getKey(tx, m.key(), want)
}

func (m *modelRun) getKey(tx engine.Tx, ikey string, want fixture.State) string {
	family, key := table.SplitKey([]byte(ikey))
	e, err := tx.In(string(family)).Get(string(key))
	c, ok := want[ikey]
	if (ok && (err != nil || fixture.CellOf(e) != c)) || (!ok && !errors.Is(err, engine.ErrNotFound)) {
		return fmt.Sprintf("Get(%q) = %q, %v, want %q, %t", ikey, e.Value, err, c.Value, ok)
	}
	return ""
}

// scan compares a random range in both directions, with or without a limit.
func (m *modelRun) scan(tx engine.Tx, want fixture.State) string {
	family := []string{"", "a", "b.c", "none"}[m.r.IntN(4)]
	r := engine.Range{Reverse: m.r.IntN(2) == 0, KeysOnly: m.r.IntN(3) == 0}
	bound := func() string { _, k := table.SplitKey([]byte(m.key())); return string(k) }
	if m.r.IntN(2) == 0 {
		r.From = bound()
	}
	if m.r.IntN(2) == 0 {
		r.To = bound()
	}
	if m.r.IntN(4) == 0 {
		r.Prefix = bound()[:1]
	}
	if m.r.IntN(3) == 0 {
		r.Limit = 1 + m.r.IntN(9)
	}
	if m.r.IntN(4) == 0 {
		r.Match = func(key []byte) bool { return key[len(key)-1] == 'a' }
	}
	var keys []string
	for ikey := range want {
		f, k := table.SplitKey([]byte(ikey))
		key := string(k)
		if string(f) == family && key >= r.From && (r.To == "" || key < r.To) &&
			strings.HasPrefix(key, r.Prefix) && (r.Match == nil || r.Match(k)) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	if r.Reverse {
		slices.Reverse(keys)
	}
	if r.Limit > 0 {
		keys = keys[:min(len(keys), r.Limit)]
	}
	n := 0
	for e, err := range tx.In(family).Scan(r) {
		if err != nil {
			return fmt.Sprintf("Scan(%+v) of %q: %v", r, family, err)
		}
		if n == len(keys) || e.Key != keys[n] {
			return fmt.Sprintf("Scan(%+v) of %q yields %q as number %d, want %q", r, family, e.Key, n, keys)
		}
		c := want[string(table.AppendKey(nil, family, e.Key))]
		if r.KeysOnly {
			if e.Value != nil || e.Size != len(c.Value) {
				return fmt.Sprintf("Scan(%+v) of %q: key %q has size %d, want %d", r, family, e.Key, e.Size, len(c.Value))
			}
		} else if fixture.CellOf(e) != c {
			return fmt.Sprintf("Scan(%+v) of %q: key %q = %q, want %q", r, family, e.Key, e.Value, c.Value)
		}
		n++
	}
	if n != len(keys) {
		return fmt.Sprintf("Scan(%+v) of %q yields %d keys, want %q", r, family, n, keys)
	}
	if count, err := tx.In(family).Count(r); err != nil || count != int64(n) {
		return fmt.Sprintf("Count(%+v) of %q = %d, %v, want %d", r, family, count, err, n)
	}
	return ""
}

// everything compares every revision that is kept completely.
func (m *modelRun) everything() {
	db := mustOpen(m.t, m.dir, m.options())
	defer db.Close()
	kept := 0
	for _, at := range m.revisions() {
		got, _, err := fixture.Dump(db, at)
		if errors.Is(err, engine.ErrHistoryGone) && kept == 0 {
			continue
		}
		want := m.want(at)
		for ikey := range m.unsure(at) {
			delete(got, ikey)
			delete(want, ikey)
		}
		if d := fixture.Differ(got, want); err != nil || d != "" {
			m.failf("at the end, revision %d: %v, %s", at, err, d)
		}
		kept++
		if at%7 == 0 || at == m.model.Rev() {
			m.getAll(db, at)
		}
	}
	if m.model.Rev() > 0 && kept == 0 {
		m.failf("not even the newest revision is kept")
	}
	if !m.disturbed { // Watch takes longer than everything else
		m.watched(db)
	}
}

// getAll reads every key that ever existed with Get.
func (m *modelRun) getAll(db *DB, at engine.Rev) {
	want := m.want(at)
	keys := make(fixture.State)
	for _, rev := range m.revisions() {
		maps.Copy(keys, m.model.States[rev])
	}
	for ikey := range m.unsure(at) {
		delete(keys, ikey)
	}
	err := db.ViewAt(m.ctx, at, func(tx engine.Tx) error {
		for ikey := range keys {
			if d := m.getKey(tx, ikey, want); d != "" {
				m.failf("at the end, revision %d: %s", at, d)
			}
		}
		return nil
	})
	if err != nil {
		m.failf("ViewAt(%d) = %v", at, err)
	}
}

// watched compares what Watch yields from every revision on.
func (m *modelRun) watched(db *DB) {
	for range 40 {
		if m.model.Rev() == 0 {
			return
		}
		next := 1 + engine.Rev(m.r.Uint64N(uint64(m.model.Rev())))
		state := maps.Clone(m.model.States[next-1])
		for c, err := range db.Watch(m.ctx, next-1) {
			if errors.Is(err, engine.ErrHistoryGone) {
				break
			}
			if err != nil || c.Rev != next {
				m.failf("Watch yields revision %d, %v, want %d", c.Rev, err, next)
			}
			gone := false
			for ev, err := range c.Writes {
				if errors.Is(err, engine.ErrHistoryGone) {
					gone = true
					break
				}
				if err != nil {
					m.failf("Watch: events of revision %d: %v", c.Rev, err)
				}
				ikey := string(table.AppendKey(nil, ev.Family, ev.Key))
				delete(state, ikey)
				if !ev.Delete {
					w := fixture.Cell{Value: string(ev.Value)}
					if !ev.Expires.IsZero() {
						w.Expires = ev.Expires.UnixMilli()
					}
					state[ikey] = w
				}
			}
			if gone {
				break
			}
			if d := fixture.Differ(state, m.model.States[next]); d != "" {
				m.failf("Watch from %d: after revision %d: %s", next, c.Rev, d)
			}
			if next == m.model.Rev() || m.r.IntN(20) == 0 {
				break
			}
			next++
		}
	}
}
