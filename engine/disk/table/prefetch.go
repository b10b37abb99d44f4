package table

import (
	"cmp"

	"kvsh/engine"
)

// Prefetch returns a source of all versions in the table, which it decompresses ahead of the caller on all processors. A value is
// valid until the next call of Next. The source holds a reference to the table until it is closed.
//
// The source checks the blocks, the versions and the properties as Verify does, and ends with the
// first fault. It does not read the sections.
func (t *Table) Prefetch() Source {
	if !t.Retain() {
		return errorSource{engine.ErrClosed}
	}
	parts := t.readParts()
	parts.reusesValues = true
	s := &partSource{parts: parts}
	s.verifier = newTableVerifier(t, func(fault error, _ *Part) { s.e = cmp.Or(s.e, fault) })
	return s
}

// A partSource is the source that Prefetch returns. It takes the blocks of the table from parts,
// and passes each one through the verifier, which hands out the versions as it checks them.
type partSource struct {
	parts    *partReader
	verifier *tableVerifier
	cur      *Version
	e        error // the first fault that the verifier has reported
}

func (s *partSource) Cur() *Version { return s.cur }
func (s *partSource) Err() error    { return s.e }

func (s *partSource) Close() {
	s.parts.stop()
	s.parts.t.Release()
}

func (s *partSource) Next() bool {
	for s.e == nil {
		if s.verifier.next() {
			s.cur = s.verifier.loadVersion()
			return true
		}

		// The block is used up or faulty. After the last block, the totals can be checked.
		part := s.parts.next()
		if part == nil {
			s.verifier.checkProperties()
			break
		}
		s.verifier.startPart(part)
	}
	return false
}
