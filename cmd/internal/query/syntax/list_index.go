package syntax

import (
	"slices"

	"kvsh/cmd/internal/query/glob"
	"kvsh/format/field"
)

// minIndexedTerms is the length from which the list of an "in" is indexed.
const minIndexedTerms = 8

// A ListIndex saves comparing each value with every term (operand) of a long list, as in "id in
// 1,2,...,999". It finds the few terms that matter for a value, by their positions in Test.Terms.
//
// A term matters if it may match the value, or if the comparison may lead to a note or a failure.
// So the index also covers the other readings of each term, such as a|b read as a list (see
// readings.go).
type ListIndex struct {
	operands *field.OperandIndex // the terms that are not globs
	globs    glob.Index          // the globs of the terms and of their readings

	// readings has the other readings that are not globs. They need an index of their own, because
	// an OperandIndex returns one representative for all operands that would cause the same
	// field.Caveat. A reading causes no caveats, so it must not become the representative of real
	// operands.
	readings *field.OperandIndex
}

func newListIndex(terms []*Term) *ListIndex {
	x := &ListIndex{operands: field.NewOperandIndex(), readings: field.NewOperandIndex()}
	for position, term := range terms {
		x.add(position, term, x.operands)
	}
	return x
}

// add files a term and its readings under a position. If the term is not a glob, it goes into
// operands, which is x.operands or x.readings.
func (x *ListIndex) add(position int, term *Term, operands *field.OperandIndex) {
	if term.Glob == nil {
		operands.Add(position, term.Operand)
	} else {
		// A glob also matches a value that is its very text.
		x.globs.Add(position, []byte(glob.Escape(term.Text)))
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

// Of returns the terms that v has to be compared with, for a test that has an Index. They give the
// same outcome and observations as all terms of the test would. The result is valid until the next
// call.
func (s *Shortlist) Of(test *Test, v field.Value) []*Term {
	s.positions = test.Index.operands.AppendCandidates(s.positions[:0], v)
	s.positions = test.Index.readings.AppendCandidates(s.positions, v)
	s.positions = test.Index.globs.AppendCandidates(s.positions, v.Text())

	// Restore the order of the list, which decides which caveat is reported.
	slices.Sort(s.positions)
	s.terms = s.terms[:0]
	for _, position := range slices.Compact(s.positions) {
		s.terms = append(s.terms, test.Terms[position])
	}
	return s.terms
}
