package syncer

import (
	"cmp"

	"kvsh/engine"
)

// A version orders the writes of a key. The largest one counts in every copy.
//
// The stamp is a time, as in engine.Stamp, but it belongs to one key: it is the time of the writer's clock, or a bit more
// than the version that the writer had seen. So a write always counts more than those that it has seen, and a clock that was
// wrong matters only for the keys that were written with it.
type version struct {
	stamp engine.Stamp
	tag   uint64 // the copy that made the write, or a number of the commit: no two writes have the same version
}

func (v version) compare(o version) int {
	return cmp.Or(cmp.Compare(v.stamp, o.stamp), cmp.Compare(v.tag, o.tag))
}

// A note is what a copy remembers about the last write of a key. The zero note knows nothing.
type note struct {
	version
	base    engine.Stamp // the version that the writer had seen; if the write was lost, that of the write
	lost    engine.Stamp // the version that this store had lost before it took this write. No other copy gets it
	of      engine.Rev   // the transaction of this store that made the write
	deleted bool
	expires int64 // Unix milliseconds; 0: never
	lineage packedLineage
}

// isLive reports whether the note says that the key has a value.
func (n *note) isLive(now int64) bool {
	return n.stamp != 0 && !n.deleted && (n.expires == 0 || n.expires > now)
}

// isGone reports whether the store does not have the value of the write any more.
func (n *note) isGone(e *last) bool { return e.rev == 0 || e.deleted || e.rev != n.of }

// A last is the newest write of a key in the files of a store. If there is none, rev is 0.
type last struct {
	rev     engine.Rev
	stamp   engine.Stamp
	origin  uint64 // the copy that made it
	tag     uint64 // the same in all copies of the store that have this commit, and in no other commit
	deleted bool
	expires int64
}

// A place is a store at a moment.
type place struct {
	now     int64      // Unix milliseconds
	noted   engine.Rev // every write up to here has a note, unless the note was lost
	certain bool       // only writes after that can make a note wrong
	writer  uint32     // identifies the store in lineages; not 0
}

// isAfter reports whether a time is not in the future, or by less than a minute, as clocks of several machines can be.
func (p *place) isAfter(time int64) bool { return time < p.now+60_000 }

// unknown is the version of a write whose note was lost. Every other write counts more.
const unknown = engine.Stamp(1)

// wall selects the time of an engine.Stamp, without how often the clock was set back.
const wall = engine.Stamp(1)<<58 - 1

// look returns the right note for the last write of a key, given the note that is there. No other function decides what a
// store knows. It decides by records alone: a key that is missing without a record of its end was lost.
func (p *place) look(n note, e last) note {
	current := p.currentVersion(n, e)
	if current != n {
		current.descendFrom(&n, p.writer)
	}
	return current
}

// currentVersion is look without the lineage of a new note.
func (p *place) currentVersion(n note, e last) note {
	seen := max(n.stamp, n.base, n.lost)
	switch {
	case e.rev > n.of: // written here since
		// This depends on the files alone. So a store that goes back to an earlier state says the same again.
		v := version{e.stamp & wall, e.origin}
		if v.stamp <= seen {
			v = version{seen + 1, e.tag}
		}
		if n.stamp == 0 && e.rev <= p.noted {
			v = version{unknown, e.tag}
		}
		return note{version: v, base: seen, of: e.rev, deleted: e.deleted, expires: e.expires}
	case n.stamp != 0 && !n.isLive(p.now), e.rev == n.of && !e.deleted:
		return n
	case e.rev > 0 && !e.deleted: // damage has brought an older value to light
		return note{version: version{unknown, e.tag}, base: seen, of: e.rev, expires: e.expires}
	case n.stamp == 0:
		return n
	}
	// The value was lost, or a wrong clock has ended it. Another copy may still have it.
	return note{base: seen, of: e.rev}
}

// hides reports whether the store shows an old value of a key that has ended. Then sync deletes it.
func (p *place) hides(n *note, e *last) bool {
	return n.stamp != 0 && !n.isLive(p.now) && e.rev != n.of && e.rev > 0 && !e.deleted && (e.expires == 0 || e.expires > p.now)
}

// take makes n, the note of a write from another copy, that of this one. If a write was lost here, the next one must still
// count more than that one did. sameValue says that both writes have the same value.
func (n *note) take(here *note, sameValue bool) {
	n.clearLocalKnowledge()
	// The next write here has seen everything that this copy knew. A first write of the same value is left out, so that two
	// copies that imported the same data keep small notes.
	if here.base != 0 || here.lineage != "" || here.stamp != 0 && !sameValue {
		n.addDefeated(here)
	}
	if n.lost = here.lost; here.stamp <= unknown {
		n.lost = here.base
	}
}

// takes reports whether a write from another copy replaces what is here. gone says that the other copy has no value any
// more. If that is so because its clock was wrong, a third copy may still have the value.
func (p *place) takes(n, here *note, gone bool) bool {
	return n.compare(here.version) > 0 && !(gone && n.isLive(p.now))
}
