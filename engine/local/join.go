package local

import (
	"bytes"

	"kvsh/engine"
	"kvsh/engine/table"
)

// A join finds the current versions of keys that arrive in ascending order. It scans the state once, and seeks past long
// stretches that nobody asks for.
type join struct {
	core    *txCore
	ended   bool           // find deletes and expired values too
	source  table.Source   // nil before the first find
	current *table.Version // of source; nil at its end
	skip    table.Skip     // of source
	steps   int            // how many keys the scan has passed, counting each version that it has skipped
}

// maxJoinSkip is how many keys a join passes before it seeks instead. A block has about as many short keys.
const maxJoinSkip = 1024

// find returns the current version of a key, or nil. The keys of successive calls must ascend.
func (j *join) find(ikey []byte) (*table.Version, error) {
	j.skip = table.Skip{}
	for steps := 0; j.source == nil || (j.current != nil && bytes.Compare(j.current.Key, ikey) < 0); steps++ {
		if j.source == nil || steps+j.skip.Skipped >= maxJoinSkip {
			j.close()
			var err error
			j.source, err = j.core.openSource(&table.Query{Lo: bytes.Clone(ikey), Ended: j.ended, Skip: &j.skip})
			if err != nil {
				return nil, err
			}
		}

		j.current = nil
		if j.source.Next() {
			j.current = j.source.Cur()
		}
		j.steps++
		j.skip.To = ikey // The first step is often enough, and is faster without it.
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

func (j *join) close() {
	if j.source != nil {
		j.source.Close()
	}
}

// A keySequence tracks a transaction's current run of lookups in ascending key order.
type keySequence struct {
	join
	last   []byte // the internal key of the latest lookup
	length int
}

// A sequence switches to a join after minSequence keys. It switches back if the join averages more than maxStepsPerKey steps
// per key, which is about the cost of a lookup.
const (
	minSequence    = 256
	maxStepsPerKey = 8
)

func (s *keySequence) restart() {
	s.close()
	*s = keySequence{last: s.last}
}

// lookupInSequence is like lookup, but faster if many neighboring keys are read in ascending order, as a large sync does. A sync
// alternates between a key and its note, so the reserved families have a sequence of their own.
func (c *txCore) lookupInSequence(ikey []byte, at engine.Rev, dst *table.Version) (ok bool, err error) {
	if at != c.rev {
		return c.lookup(ikey, at, dst)
	}

	if c.sequences == nil {
		c.sequences = new([2]keySequence)
	}
	s := &c.sequences[0]
	if family, _ := table.SplitKey(ikey); engine.IsReserved(string(family)) {
		s = &c.sequences[1]
	}

	if bytes.Compare(ikey, s.last) < 0 {
		s.restart()
	}
	s.last = append(s.last[:0], ikey...)
	s.length++
	if s.length < minSequence || s.steps > maxStepsPerKey*s.length {
		return c.lookup(ikey, at, dst)
	}

	s.core, s.ended = c, true
	v, err := s.find(ikey)
	if err != nil { // a merge may have removed a table, or the damage may affect only other keys
		s.restart()
		return c.lookup(ikey, at, dst)
	}
	if v != nil {
		*dst = *v
	}
	return v != nil, nil
}

func (c *txCore) closeSequences() {
	if c.sequences != nil {
		c.sequences[0].restart()
		c.sequences[1].restart()
	}
}
