package lawtest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"kvsh/scripts/search"
)

// CheckRanges checks undo --rev A..B --merge against the model of CheckStacks. A range has the
// writes of several authors. Later undos of ranges and of authors must see through its merge.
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
	m.mergeRange(2, 3) // Every session has a range with two authors, one of whom has also written later.

	for range 16 {
		author := authors[m.r.IntN(len(authors))]
		hasUndone := false
		switch kind := m.r.IntN(10); {
		case kind < 5:
			writeAs(author)
		case kind < 6 && m.isExact:
			// In a replaced object, this undo may stop short, and the values do not always show where.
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

// randomRange returns up to four steps after the one that has created the records.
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
		// The first two rules hold for any undo of a range. They compare bytes, so the order of fields counts.
		switch {
		case before == left, before == now:
			return false
		case now == left && m.isLastWrittenByUndo(record):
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
