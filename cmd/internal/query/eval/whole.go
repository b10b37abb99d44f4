package eval

import (
	"bytes"
	"context"
	"slices"

	"kvsh/cmd/internal/query/syntax"
	"kvsh/format/field"
)

// The field "value" (field.Whole) means the whole of a plain value, but in a JSON object it names a
// member like any other. That can surprise the user in two ways:
//
//	test         stored value    selected  if the test saw the object's text
//	value=''     {"name":"Rex"}  yes       no
//	value=*Rex*  {"name":"Rex"}  no        yes
//
// To detect both, a Machine tests an object without that member a second time, as plain text. This
// only leads to notes and failures, and never changes which entries are selected. It concerns
// the tests that apply = or like to "value" without a negation (syntax.Test.MatchesWhole).

// maxSearchedObjects limits how many unselected objects are tested a second time, because the
// result is only a note.
const maxSearchedObjects = 1000

// WholeObservations are the evidence for the two surprises above.
type WholeObservations struct {
	MemberSeen  bool // Some object had a member called "value".
	AnySelected bool // Some entry was selected.

	// SelectedAsEmpty means that an object without the member was selected, but would not be as
	// text.
	SelectedAsEmpty bool

	// TextMatchSeen means that an object without the member was not selected, but would be as text.
	// ObjectsBeforeMatch counts the objects without the member until then.
	TextMatchSeen      bool
	ObjectsBeforeMatch int64
}

// HasEarlyTextMatch reports whether TextMatchSeen was set within maxSearchedObjects. Each machine of
// a parallel scan has its own limit, so together they search further than one would. Ignoring later
// matches keeps the answer independent of the number of cores.
func (seen *WholeObservations) HasEarlyTextMatch() bool {
	return seen.TextMatchSeen && seen.ObjectsBeforeMatch < maxSearchedObjects
}

// merge adds the observations about later entries.
func (seen *WholeObservations) merge(later WholeObservations) {
	seen.MemberSeen = seen.MemberSeen || later.MemberSeen
	seen.AnySelected = seen.AnySelected || later.AnySelected
	seen.SelectedAsEmpty = seen.SelectedAsEmpty || later.SelectedAsEmpty
	if !seen.TextMatchSeen {
		seen.TextMatchSeen = later.TextMatchSeen
		seen.ObjectsBeforeMatch += later.ObjectsBeforeMatch
	}
}

// A wholeObserver is the part of a Machine that tests objects as text.
type wholeObserver struct {
	// testID is the first test that applies = or like to "value" without a negation. All such tests
	// have the same field, so one is enough to tell whether an entry has it.
	testID int

	// scratch runs the second test, so that its matches stay out of the real observations.
	scratch *Machine

	// searched counts toward maxSearchedObjects. Unlike the observations, it survives a merge.
	searched int
}

// newWholeObserver returns nil if the tree has no test to observe.
func newWholeObserver(tree *syntax.Tree) *wholeObserver {
	id := slices.IndexFunc(tree.Tests, (*syntax.Test).MatchesWhole)
	if id < 0 {
		return nil
	}
	return &wholeObserver{testID: id, scratch: &Machine{tree: tree, Seen: newObservations(tree)}}
}

// observeWhole updates the WholeObservations for the entry that m has just tested. found has the
// field of each test.
func (m *Machine) observeWhole(ctx context.Context, value []byte, found []field.Value, isSelected bool) {
	seen := &m.Seen.Whole
	seen.AnySelected = seen.AnySelected || isSelected

	// A plain value always has the field, and an object only if it has the member.
	hasField := found[m.whole.testID].Kind != field.Missing
	if hasField {
		seen.MemberSeen = seen.MemberSeen || isObject(value)
		return
	}

	if isSelected {
		seen.SelectedAsEmpty = seen.SelectedAsEmpty || !m.wouldSelectAsText(ctx, value)
	} else if !seen.TextMatchSeen && m.whole.searched < maxSearchedObjects {
		m.whole.searched++
		seen.TextMatchSeen = m.wouldSelectAsText(ctx, value)
	}
	if !seen.TextMatchSeen {
		seen.ObjectsBeforeMatch++
	}
}

// wouldSelectAsText reports whether the object that m has just tested would be selected if "value"
// stood for its whole text. The other tests keep their outcomes.
func (m *Machine) wouldSelectAsText(ctx context.Context, object []byte) bool {
	return m.tree.Formula.Holds(func(test *syntax.Test) bool {
		if !test.MatchesWhole() {
			return m.isTrue(test)
		}
		var outcome Outcome
		m.whole.scratch.evaluate(ctx, test, &field.Value{Kind: field.Text, Raw: object}, &outcome)
		return outcome.IsTrue
	})
}

// isObject reports whether value is a JSON object, which may follow a byte order mark.
func isObject(value []byte) bool {
	return field.Members(bytes.TrimPrefix(value, []byte("\ufeff")), func(_, _ []byte) {})
}
