package syntax

import (
	"slices"

	"kvsh/cmd/internal/query/glob"
	"kvsh/format/field"
)

// minIndexedTerms is the length from which the list of an "in" is indexed.
const minIndexedTerms = 8

// A ListIndex finds the terms of a long list that a value has to be compared with. It covers every
// reading of a term, and its IDs are positions in the list.
type ListIndex struct {
	operands *field.OperandIndex
	globs    glob.Index

	// readings has the other readings of the terms. They are kept apart, because a reading causes
	// no doubts, and so cannot represent an operand.
	readings *field.OperandIndex
}

func newListIndex(terms []*Term) *ListIndex {
	x := &ListIndex{operands: field.NewOperandIndex(), readings: field.NewOperandIndex()}
	for position, term := range terms {
		x.add(position, term, x.operands)
	}
	return x
}

func (x *ListIndex) add(position int, term *Term, operands *field.OperandIndex) {
	if term.Glob == nil {
		operands.Add(position, term.Operand)
	} else {
		x.globs.Add(position, []byte(glob.Escape(term.Text))) // a glob also equals its own text
	}
	for _, pattern := range [][]byte{term.Glob, term.QuotedGlob, term.BracketGlob} {
		if pattern != nil {
			x.globs.Add(position, pattern)
		}
	}
	for _, item := range term.AsList {
		x.add(position, item, x.readings)
	}
	if term.AsPattern != nil {
		x.add(position, term.AsPattern, x.readings)
	}
}

// A Shortlist holds the buffers of one goroutine for searching a ListIndex.
type Shortlist struct {
	positions []int
	terms     []*Term
}

// Of returns terms that give the same outcome and observations for v as all terms of an indexed
// test do. They are valid until the next call.
func (s *Shortlist) Of(test *Test, v field.Value) []*Term {
	s.positions = test.Index.operands.AppendCandidates(s.positions[:0], v)
	s.positions = test.Index.readings.AppendCandidates(s.positions, v)
	s.positions = test.Index.globs.AppendCandidates(s.positions, v.Text())
	slices.Sort(s.positions) // the order of the list decides which doubt is reported
	s.terms = s.terms[:0]
	for _, position := range slices.Compact(s.positions) {
		s.terms = append(s.terms, test.Terms[position])
	}
	return s.terms
}
