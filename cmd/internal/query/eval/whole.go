package eval

import (
	"bytes"
	"context"
	"slices"

	"kvsh/cmd/internal/query/syntax"
	"kvsh/format/field"
)

// This file observes tests of the field "value". That name means the whole of a plain value, but a
// member of a JSON object. An object without the member therefore passes value='', and fails
// value=*Rex* whatever its text.

// maxSearchedObjects limits the objects whose text is searched only for the sake of a note.
const maxSearchedObjects = 1000

// WholeObservations compare what was selected with what would be if = and like tested the whole
// text of the objects that lack the member "value".
type WholeObservations struct {
	MemberSeen    bool  // some object had the member
	AnySelected   bool  // some entry was selected
	TakenForEmpty bool  // some object was selected, although its text would not be
	Objects       int64 // how many objects lacked the member
	FirstMissed   int64 // the first of them, from 1, that only its text would select; 0: none
}

// TakesObjectsForEmpty reports whether objects were selected for lacking a member that none has.
func (seen *WholeObservations) TakesObjectsForEmpty() bool {
	return seen.TakenForEmpty && !seen.MemberSeen
}

// MissesObjects reports whether nothing was selected, although the text of an early object matches.
func (seen *WholeObservations) MissesObjects() bool {
	isEarly := seen.FirstMissed > 0 && seen.FirstMissed <= maxSearchedObjects
	return isEarly && !seen.AnySelected
}

func (seen *WholeObservations) merge(later WholeObservations) {
	seen.MemberSeen = seen.MemberSeen || later.MemberSeen
	seen.AnySelected = seen.AnySelected || later.AnySelected
	seen.TakenForEmpty = seen.TakenForEmpty || later.TakenForEmpty
	if seen.FirstMissed == 0 && later.FirstMissed > 0 {
		seen.FirstMissed = seen.Objects + later.FirstMissed
	}
	seen.Objects += later.Objects
}

// A wholeObserver is the part of a machine that serves its WholeObservations.
type wholeObserver struct {
	testID   int      // of a test of "value"
	scratch  *Machine // tests the text of objects, so that its matches do not affect other advice
	searched int      // unselected objects so far, in all the batches of this machine
}

// newWholeObserver returns nil if there is nothing to observe.
func newWholeObserver(tree *syntax.Tree) *wholeObserver {
	id := slices.IndexFunc(tree.Tests, (*syntax.Test).MatchesWhole)
	if id < 0 {
		return nil
	}
	return &wholeObserver{testID: id, scratch: &Machine{tree: tree, Seen: newObservations(tree)}}
}

// observeWhole updates the WholeObservations, given the fields of the latest entry.
func (m *Machine) observeWhole(ctx context.Context, value []byte, found []field.Value, isSelected bool) {
	seen := &m.Seen.Whole
	seen.AnySelected = seen.AnySelected || isSelected
	if found[m.whole.testID].Kind != field.Missing {
		seen.MemberSeen = seen.MemberSeen || isObject(value)
		return
	}
	seen.Objects++
	switch {
	case isSelected:
		seen.TakenForEmpty = seen.TakenForEmpty || !m.selectsText(ctx, value)
	case seen.FirstMissed == 0 && m.whole.searched < maxSearchedObjects:
		m.whole.searched++
		if m.selectsText(ctx, value) {
			seen.FirstMissed = seen.Objects
		}
	}
}

// selectsText reports whether the latest entry would be selected if = and like tested its text.
func (m *Machine) selectsText(ctx context.Context, object []byte) bool {
	return m.tree.Formula.Holds(func(test *syntax.Test) bool {
		o := m.Outcomes[test.ID]
		if test.MatchesWhole() {
			m.whole.scratch.evaluate(ctx, test, &field.Value{Kind: field.Text, Raw: object}, &o)
		}
		return o.IsTrue
	})
}

func isObject(value []byte) bool {
	return field.Members(bytes.TrimPrefix(value, []byte("\ufeff")), func(_, _ []byte) {})
}
