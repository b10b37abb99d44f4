package history_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/scripts/search"
)

// versionAt returns the index of the version that a key had at a revision.
func (m *authorModel) versionAt(name [2]string, rev engine.Rev) int {
	i := len(m.writes[name]) - 1
	for m.writes[name][i].rev > rev {
		i--
	}
	return i
}

// writeUnique sets or deletes some keys. No value repeats, so the version that an undo has brought
// back is never in doubt.
func (m *authorModel) writeUnique(author string) {
	writes := make(map[[2]string]modelWrite)
	for i := range 1 + m.r.IntN(3) {
		name := m.names[m.r.IntN(len(m.names))]
		writes[name] = modelWrite{value: fmt.Sprintf("%d.%d", m.newest, i)}
		if m.current(name) != "" && m.r.IntN(4) == 0 {
			writes[name] = modelWrite{}
		}
	}
	m.commit(author, writes)
}

// randomRange returns the options for a recent range, which may be limited to one key or one family.
// isSelected reports whether a key is within those limits.
func (m *authorModel) randomRange() (o history.UndoOptions, isSelected func(name [2]string) bool) {
	o.Through = m.newest - engine.Rev(m.r.IntN(int(min(m.newest, 6))))
	o.Rev = o.Through - engine.Rev(m.r.IntN(int(min(o.Through, 5))))
	if m.r.IntN(2) == 0 {
		return o, func([2]string) bool { return true }
	}
	only, isWholeFamily := m.names[m.r.IntN(len(m.names))], m.r.IntN(2) == 0
	o.Family, o.Selects = only[0], func(key string) bool { return isWholeFamily || key == only[1] }
	return o, func(name [2]string) bool { return name == only || (isWholeFamily && name[0] == only[0]) }
}

// undoRange reverts a range. It first checks that the undo refuses exactly if a key has changed since.
func (m *authorModel) undoRange(runner string) {
	o, isSelected := m.randomRange()
	targets := make(map[[2]string]int)
	var changed []history.ChangedKey
	for _, name := range m.names {
		versions := m.writes[name]
		before, left, now := m.versionAt(name, o.Rev-1), m.versionAt(name, o.Through), len(versions)-1
		isPutBack := versions[now].isUndo && versions[now].value == versions[left].value
		targets[name] = now
		switch value := versions[before].value; {
		case !isSelected(name), value == versions[left].value, value == versions[now].value:
		case left == now, isPutBack:
			targets[name] = before
		default:
			changed = append(changed, history.ChangedKey{Family: name[0], Key: name[1], Rev: versions[now].rev})
		}
	}
	preview := o
	preview.DryRun = true
	if _, err := history.Undo(m.t.Context(), m.stores[runner], preview); errors.Is(err, engine.ErrChanged) != (changed != nil) {
		m.t.Fatalf("Undo(%d..%d) = %v, want these changed: %v; versions: %v", o.Rev, o.Through, err, changed, m.writes)
	}
	o.KeepChanged = changed != nil
	result := m.undo(runner, o, func(name [2]string) int { return targets[name] })
	if !slices.Equal(result.Kept, changed) {
		m.t.Fatalf("Undo(%d..%d) keeps %v, want %v; versions: %v", o.Rev, o.Through, result.Kept, changed, m.writes)
	}
	m.named += len(changed)
}

func (m *authorModel) undoAuthorInRange(runner, author string) {
	o, isSelected := m.randomRange()
	o.Author = author
	m.undo(runner, o, func(name [2]string) int {
		if !isSelected(name) {
			return len(m.writes[name]) - 1
		}
		target, _ := undoInModel(m.writes[name], author, o.Rev-1, o.Through)
		return target
	})
}

// An undo of a range reverts the selected writes in it, and keeps every other write. Later undos of
// an author see through it, so they never bring back what it has reverted.
func TestUndoOfRangesAgainstModel(t *testing.T) {
	reverted, kept := 0, 0
	search.Rounds(t, 20, func(t *testing.T, r *rand.Rand) {
		authors := []string{"ada", "bob", "cy"}
		m := newAuthorModel(t, r, append(authors, "owner"))
		for step := range 100 {
			author := authors[r.IntN(len(authors))]
			switch kind := r.IntN(10); {
			case step == 0 || kind < 5:
				m.writeUnique(author)
			case kind < 6:
				m.undoRecent("owner")
			case kind < 8:
				m.undoRange("owner")
			default:
				m.undoAuthorInRange("owner", author)
			}
		}
		reverted, kept = reverted+m.reverted, kept+m.named
	})
	t.Logf("%d keys reverted, %d kept", reverted, kept)
	if reverted == 0 || kept == 0 {
		t.Error("the histories do not exercise the law")
	}
}

func TestUndoRefusesReversedRange(t *testing.T) {
	m := newAuthorModel(t, nil, []string{"ada"})
	for _, value := range []string{"1", "2", "3"} {
		m.commit("ada", map[[2]string]modelWrite{m.names[0]: {value: value}})
	}
	for _, o := range []history.UndoOptions{{Through: 3}, {Rev: 3, Through: 2}} {
		if res, err := history.Undo(t.Context(), m.stores["ada"], o); err == nil {
			t.Errorf("Undo(%d..%d) = %+v, want an error", o.Rev, o.Through, res)
		}
	}
}
