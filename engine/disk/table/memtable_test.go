package table

import (
	"fmt"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// Source yields the same as Versions, in both orders. It does not yield versions that were added
// after it was created.
func TestMemtableSource(t *testing.T) {
	r := search.Rand(t)
	for range testenv.SizeFor(t, 75, 300) {
		var m Memtable
		keys, revs := 1+r.IntN(4000), engine.Rev(0)
		add := func() {
			revs++
			m.Add(Version{Key: fmt.Appendf(nil, "\x00%04d", r.IntN(keys)), Rev: revs})
		}
		for range r.IntN(3000) {
			add()
		}
		o := Query{Reverse: r.IntN(2) == 0}
		if r.IntN(2) == 0 {
			o.Lo = fmt.Appendf(nil, "\x00%04d", r.IntN(keys))
		}
		if r.IntN(2) == 0 {
			o.Hi = fmt.Appendf(nil, "\x00%04d", r.IntN(keys))
		}
		if r.IntN(2) == 0 {
			o.Match = func(key []byte) bool { return key[3] < '5' }
		}
		at := engine.Rev(r.Uint64N(uint64(revs) + 1))
		want := m.Versions(&o, at)
		if o.Reverse {
			slices.Reverse(want)
		}
		src := m.Source(&o, at)
		for range r.IntN(100) { // these are newer than at; some have new keys
			add()
		}
		checkSource(t, fmt.Sprintf("memtable at %d, %+v", at, o), src, want)
	}
}

// Match is the caller's code, and may read the database. If it ran under the lock of the memtable,
// that read and a concurrent commit would wait for each other.
func TestMemtableMatchesWithoutLock(t *testing.T) {
	var m Memtable
	m.Add(Version{Key: AppendKey(nil, "", "a"), Rev: 1})
	isUnlocked := func([]byte) bool {
		if !m.mu.TryLock() {
			return false
		}
		m.mu.Unlock()
		return true
	}
	if got := m.Versions(&Query{Match: isUnlocked}, Newest); len(got) != 1 {
		t.Error("Match was called under the lock of the memtable")
	}
}
