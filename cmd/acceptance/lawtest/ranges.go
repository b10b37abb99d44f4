package lawtest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"kvsh/scripts/search"
)

// CheckRanges checks undo --rev A..B --merge against stackModel, which keeps a stack of writes for
// each field and predicts what an undo takes off it. A range has the writes of several authors.
// Later undos of ranges and of authors must still attribute each field that the merge has restored
// to its original write.
//
// In the subtest "fields", writes only set fields, and each undo must be complete. In "records",
// they also delete and replace objects, so an undo may stop short if it warns.
func CheckRanges(t *testing.T, o Options, records int) {
	for _, kind := range []string{"fields", "records"} {
		t.Run(kind, func(t *testing.T) {
			search.Rounds(t, o.Sessions, func(t *testing.T, r *rand.Rand) {
				m := newStackModel(t, o, r, records)
				m.isExact = kind == "fields"
				m.playRanges()
			})
		})
	}
}

// playRanges plays one session. Its steps are numbered from 1, and step 1 creates the records.
func (m *stackModel) playRanges() {
	m.writeEach("first", func(any) any { return object{"a": 0, "b": 0, "n": object{"x": 0}} })
	change := m.change
	if m.isExact {
		change = m.changeField
	}

	authors := []string{"ann", "bob", "cy"}
	writeAs := func(author string) { m.write(author, func(value any) any { return change(author, value) }) }
	for _, author := range authors {
		writeAs(author)
	}
	writeAs("bob")
	// Every session has a range with two authors, one of whom has also written later.
	m.mergeRange(2, 3)

	for range 16 {
		author := authors[m.r.IntN(len(authors))]
		hasUndone := false
		switch kind := m.r.IntN(10); {
		case kind < 5:
			writeAs(author)
		case kind < 6 && m.isExact:
			// Authors are undone only if no object is replaced. In a replaced object, such an undo
			// may stop short, and the values do not always show where.
			hasUndone = m.undoAuthor("owner", author, true)
		default:
			first, last := m.randomRange()
			if !slices.ContainsFunc(m.commands[first:last+1], isUndo) {
				hasUndone = m.mergeRange(first, last)
			}
		}
		if hasUndone && m.r.IntN(6) == 0 {
			m.undoLast("owner")
		}
	}

	// Only the last range may include undos. After such a merge, several histories can explain the
	// same values, and the model would insist on one of them.
	m.mergeRange(m.randomRange())
}

// randomRange returns a range of up to four steps, including both ends. It never includes step 1.
func (m *stackModel) randomRange() (first, last int) {
	last = 2 + m.r.IntN(len(m.states)-2)
	return max(last-m.r.IntN(4), 2), last
}

// changeField returns a copy of a record with a unique value in one field, which may be new.
func (m *stackModel) changeField(author string, value any) any {
	m.serial++
	record := maps.Clone(value.(object))
	nested := maps.Clone(record["n"].(object))
	record["n"] = nested
	changed := []object{record, nested}[m.r.IntN(2)]
	changed[[]string{"a", "b", "x"}[m.r.IntN(3)]] = fmt.Sprint(author, m.serial)
	return record
}

// mergeRange reverts the steps from first to last, and reports whether that has written anything.
func (m *stackModel) mergeRange(first, last int) bool {
	from, to := m.revs[first-1]+1, m.revs[last]
	if from > to {
		return false // The steps have committed nothing.
	}
	args := words("undo", "--merge", "--rev", fmt.Sprintf("%d..%d", from, to))
	return m.undo("owner", args, func(record int, s *stack) bool {
		valueAt := func(step int) string { return m.states[step][record].text }
		before, left, now := valueAt(first-1), valueAt(last), valueAt(len(m.states)-1)

		// The first two cases hold for any undo of a range, with or without --merge. They compare
		// bytes, so the order of fields counts.
		switch {
		case before == left, before == now:
			// The range has not changed the record, or the record is already as it was before.
			return false
		case now == left && m.isLastWrittenByUndo(record):
			// An undo has returned the record to where the range left it, so later writes go too.
			return first <= s.step
		}
		return first <= s.step && s.step <= last
	})
}

// isLastWrittenByUndo reports whether an undo has made the newest change to a record.
func (m *stackModel) isLastWrittenByUndo(record int) bool {
	step := len(m.states) - 1
	for m.states[step][record].text == m.states[step-1][record].text {
		step--
	}
	return isUndo(m.commands[step])
}

func isUndo(command []string) bool { return slices.Contains(command, "undo") }
