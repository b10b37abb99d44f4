package query

import (
	"slices"

	"kvsh/format/field"
)

// minIndexedTerms is the length from which the list of an "in" is indexed.
const minIndexedTerms = 8

// A listIndex finds the terms of a long list that a value has to be compared with. It covers every comparison in
// term.equal, and its IDs are positions in the list. It never changes, so forks share it.
type listIndex struct {
	operands *field.OperandIndex
	parts    *field.OperandIndex // kept apart, because a part raises no caveats and so cannot stand for an operand
	globs    globIndex
}

func newListIndex(terms []*term) *listIndex {
	x := &listIndex{operands: field.NewOperandIndex(), parts: field.NewOperandIndex()}
	for position, t := range terms {
		x.add(position, t, x.operands)
	}
	return x
}

func (x *listIndex) add(position int, t *term, operands *field.OperandIndex) {
	if t.glob == nil {
		operands.Add(position, t.operand)
	} else {
		x.globs.add(position, []byte(EscapeGlob(t.text))) // a glob also equals its own text
	}
	for _, glob := range [][]byte{t.glob, t.quotedGlob, t.bracketGlob} {
		if glob != nil {
			x.globs.add(position, glob)
		}
	}
	for _, part := range t.parts {
		x.add(position, part, x.parts)
	}
	if t.like != nil {
		x.add(position, t.like, x.parts)
	}
}

// A shortlist is the state of condition.shortlistFor. Each fork has its own.
type shortlist struct {
	positions []int
	terms     []*term
	compared  map[int]bool // the positions on any shortlist since the last absorbTerms
}

// shortlistFor returns terms that give the same outcome and findings for v as the whole list does. They are valid until
// the next call.
func (c *condition) shortlistFor(v field.Value) []*term {
	if c.index == nil {
		c.index = newListIndex(c.terms)
	}
	if c.shortlist.compared == nil {
		c.shortlist.compared = map[int]bool{}
	}
	positions := c.index.operands.AppendCandidates(c.shortlist.positions[:0], v)
	positions = c.index.parts.AppendCandidates(positions, v)
	positions = c.index.globs.appendCandidates(positions, v.Text())
	slices.Sort(positions) // the order of the list decides which caveat is reported

	terms := c.shortlist.terms[:0]
	for _, position := range slices.Compact(positions) {
		terms = append(terms, c.terms[position])
		c.shortlist.compared[position] = true
	}
	c.shortlist.positions, c.shortlist.terms = positions, terms
	return terms
}
