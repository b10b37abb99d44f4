package local

import (
	"bytes"

	"kvsh/engine"
	"kvsh/engine/disk/table"
)

// A lookup searches the tables afresh for each key. If many keys are looked up in ascending order,
// as in a load, it is cheaper to walk through the database once alongside them, as a merge join
// does. For example:
//
//	in the database  a  b  c  e  f  ... 5,000 more ...  x  y
//	find(a)          opens a scan at a
//	find(d)          steps over b and c, stops at e, and finds nothing
//	find(e)          is already there
//	find(x)          gives up stepping after maxJoinSkip keys, and opens a new scan at x
//
// A scan is a table.Source, which yields one table.Version for each key. A txCore is a transaction,
// and an internal key (ikey) is a key with its column family in front.

// maxJoinSkip is how many keys a join steps over before it opens a new scan instead. A block of a
// table has about as many short keys.
const maxJoinSkip = 1024

// A join finds the current versions of keys that arrive in ascending order. The caller must close
// it.
type join struct {
	core *txCore

	// includesEnded makes the join find deletes and expired values too.
	includesEnded bool

	// source is the scan, which the first find opens. current is the version at which it stands, or
	// nil if it has ended.
	source  table.Source
	current *table.Version

	// skip is shared with source. The join writes the wanted key to skip.To, which lets one call of
	// source.Next jump over earlier versions. The source counts those in skip.Skipped.
	skip table.Skip

	// steps measures the work so far: the calls of source.Next, plus the skipped versions.
	steps int
}

// find returns the current version of a key, or nil if it has none. The version is valid until the
// next call, whose key must not be smaller.
func (j *join) find(ikey []byte) (*table.Version, error) {
	j.skip = table.Skip{}
	var err error
	switch {
	case j.source == nil:
		err = j.seek(ikey)
	case j.isBefore(ikey):
		err = j.advanceTo(ikey)
	}
	if err != nil {
		return nil, err
	}
	j.steps += j.skip.Skipped

	if j.current == nil {
		return nil, j.source.Err()
	}
	if bytes.Equal(j.current.Key, ikey) {
		return j.current, nil
	}
	return nil, nil
}

// isBefore reports whether the scan has yet to reach a key.
func (j *join) isBefore(ikey []byte) bool {
	return j.current != nil && bytes.Compare(j.current.Key, ikey) < 0
}

// advanceTo moves the scan to the first key from ikey on. It seeks if that key is too far away.
func (j *join) advanceTo(ikey []byte) error {
	// One step is often enough, and is faster without skipping.
	j.step()
	j.skip.To = ikey

	for stepped := 1; j.isBefore(ikey); stepped++ {
		if stepped+j.skip.Skipped >= maxJoinSkip {
			return j.seek(ikey)
		}
		j.step()
	}
	return nil
}

// seek replaces the scan with a new one that stands at the first key from ikey on.
func (j *join) seek(ikey []byte) (err error) {
	j.close()
	// With Ended, the scan also yields deletes and expired values.
	j.source, err = j.core.openSource(&table.Query{Lo: bytes.Clone(ikey), Ended: j.includesEnded, Skip: &j.skip})
	if err != nil {
		return err
	}
	j.step()
	return nil
}

func (j *join) step() {
	j.current = nil
	if j.source.Next() {
		j.current = j.source.Cur()
	}
	j.steps++
}

func (j *join) close() {
	if j.source != nil {
		j.source.Close()
	}
}

// A load knows that its keys ascend. Other callers, such as a large sync, just read one key after
// the other. So a transaction watches its lookups, and switches to a join when that pays.
const (
	// minSequence is the number of ascending lookups after which a join takes over.
	minSequence = 256

	// maxStepsPerKey is about the cost of a lookup. A join is not used while it averages more.
	maxStepsPerKey = 8
)

// keySequences tracks the lookups of a transaction. A sync alternates between a key and its sync
// metadata, which is in a reserved family. Each of the two kinds ascends only on its own.
type keySequences struct{ user, reserved keySequence }

// A keySequence is a series of lookups in ascending key order.
type keySequence struct {
	join    join
	lastKey []byte
	length  int
}

// lookupInSequence is like lookup, but faster if many neighboring keys are read in ascending order.
func (c *txCore) lookupInSequence(ikey []byte, at engine.Rev, dst *table.Version) (found bool, err error) {
	// A join reads only the revision of the transaction.
	if at != c.rev {
		return c.lookup(ikey, at, dst)
	}

	sequence := c.sequenceFor(ikey)
	sequence.add(ikey)
	if !sequence.isWorthJoining() {
		return c.lookup(ikey, at, dst)
	}

	sequence.join.core, sequence.join.includesEnded = c, true
	v, err := sequence.join.find(ikey)
	if err != nil {
		// A lookup may still succeed: it retries if a merge has removed a table, and damage may
		// affect only other keys.
		sequence.restart()
		return c.lookup(ikey, at, dst)
	}
	if v == nil {
		return false, nil
	}
	*dst = *v
	return true, nil
}

// sequenceFor returns the sequence to which the lookup of a key belongs.
func (c *txCore) sequenceFor(ikey []byte) *keySequence {
	if c.sequences == nil {
		c.sequences = new(keySequences)
	}
	if family, _ := table.SplitKey(ikey); engine.IsReserved(string(family)) {
		return &c.sequences.reserved
	}
	return &c.sequences.user
}

// closeSequences closes the scans that lookupInSequence has opened.
func (c *txCore) closeSequences() {
	if c.sequences != nil {
		c.sequences.user.restart()
		c.sequences.reserved.restart()
	}
}

// add counts a lookup. A key that is out of order begins a new sequence.
func (s *keySequence) add(ikey []byte) {
	if bytes.Compare(ikey, s.lastKey) < 0 {
		s.restart()
	}
	s.lastKey = append(s.lastKey[:0], ikey...)
	s.length++
}

func (s *keySequence) isWorthJoining() bool {
	return s.length >= minSequence && s.join.steps <= maxStepsPerKey*s.length
}

// restart closes the join and begins to count again.
func (s *keySequence) restart() {
	s.join.close()
	*s = keySequence{lastKey: s.lastKey}
}
