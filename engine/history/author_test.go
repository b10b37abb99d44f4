package history_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/scripts/search"
)

// A modelWrite is one version of a key. An empty value is a delete.
type modelWrite struct {
	rev           engine.Rev
	author, value string
	isUndo        bool
	restores      int // the index of the version that the undo has brought back
}

// undoInModel returns the index of the version that a key has after an author's writes in a range are undone, and whether
// a write of that author is still beneath this version. Unlike the store, it knows what each undo has brought back.
func undoInModel(writes []modelWrite, author string, since, upTo engine.Rev) (target int, remains bool) {
	isByAuthor := func(i int) bool { return writes[i].author == author && writes[i].rev > since && writes[i].rev <= upTo }
	standing := func(i int) int {
		for writes[i].isUndo && !isByAuthor(i) {
			i = writes[i].restores
		}
		return i
	}
	target = len(writes) - 1
	for isByAuthor(standing(target)) {
		target = standing(target) - 1
	}
	for i := standing(target); i > 0; i = standing(i - 1) {
		if isByAuthor(i) {
			return target, true
		}
	}
	return target, false
}

// An authorModel is a database that several authors share, and the versions that its keys should have.
type authorModel struct {
	t      *testing.T
	r      *rand.Rand
	stores map[string]*local.DB       // by author
	names  [][2]string                // families and keys
	writes map[[2]string][]modelWrite // by name; the first version is the empty state
	newest engine.Rev

	reverted, named int
}

func newAuthorModel(t *testing.T, r *rand.Rand, authors []string) *authorModel {
	path := t.TempDir() + "/t.kv"
	m := &authorModel{t: t, r: r, stores: make(map[string]*local.DB), writes: make(map[[2]string][]modelWrite)}
	for _, author := range authors {
		db, err := local.Open(path, local.Options{Author: author, Settings: []local.Setting{{Name: "fsync", Value: "never"}}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { db.Close() })
		m.stores[author] = db
	}
	m.names = [][2]string{{"", "a"}, {"", "b"}, {"f", "a"}, {"f", "b"}}
	for _, name := range m.names {
		m.writes[name] = []modelWrite{{}}
	}
	return m
}

func (m *authorModel) current(name [2]string) string {
	return m.writes[name][len(m.writes[name])-1].value
}

// record adds a commit to the model, and checks that the database agrees.
func (m *authorModel) record(author string, writes map[[2]string]modelWrite) {
	m.newest += engine.Rev(min(len(writes), 1))
	for name, w := range writes {
		w.rev, w.author = m.newest, author
		m.writes[name] = append(m.writes[name], w)
	}
	err := m.stores[author].View(m.t.Context(), func(tx engine.Tx) error {
		for _, name := range m.names {
			if e, _ := tx.In(name[0]).Get(name[1]); string(e.Value) != m.current(name) || tx.Rev() != m.newest {
				return fmt.Errorf("%q = %q at revision %d, want %q at %d; versions: %v", name, e.Value, tx.Rev(), m.current(name), m.newest, m.writes[name])
			}
		}
		return nil
	})
	if err != nil {
		m.t.Fatal(err)
	}
}

// write commits a set, a delete, a step of a counter or a move. There are few values, so they often repeat.
func (m *authorModel) write(author string) {
	name, other := m.names[m.r.IntN(len(m.names))], m.names[m.r.IntN(len(m.names))]
	count, _ := strconv.Atoi(m.current(name))
	writes := map[[2]string]modelWrite{name: {value: fmt.Sprint(m.r.IntN(3))}}
	switch kind := m.r.IntN(5); {
	case kind < 2:
		writes[name] = modelWrite{value: fmt.Sprint(count + 2*kind - 1)}
	case m.current(name) == "":
	case kind == 2:
		writes[name] = modelWrite{}
		writes[other] = modelWrite{value: m.current(name)}
	case kind == 3 && name == other:
		writes[name] = modelWrite{}
	}
	m.commit(author, writes)
}

// commit makes ordinary writes in the database and in the model.
func (m *authorModel) commit(author string, writes map[[2]string]modelWrite) {
	err := m.stores[author].Update(m.t.Context(), func(tx engine.Tx) (err error) {
		for name, w := range writes {
			write := engine.Write{Key: name[1], Value: []byte(w.value), Delete: w.value == ""}
			err = errors.Join(err, write.Apply(tx.In(name[0])))
		}
		return err
	})
	if err != nil {
		m.t.Fatal(err)
	}
	m.record(author, writes)
}

// undo runs Undo, which must give each key the version that target returns.
func (m *authorModel) undo(runner string, o history.UndoOptions, target func(name [2]string) int) history.UndoResult {
	writes := make(map[[2]string]modelWrite)
	for _, name := range m.names {
		if i := target(name); m.writes[name][i].value != m.current(name) {
			writes[name] = modelWrite{value: m.writes[name][i].value, isUndo: true, restores: i}
		}
	}
	result, err := history.Undo(m.t.Context(), m.stores[runner], o)
	if err != nil {
		m.t.Fatal(err)
	}
	m.reverted += len(writes)
	m.record(runner, writes)
	return result
}

// undoRecent goes back a few revisions. After an undo, that is a redo.
func (m *authorModel) undoRecent(runner string) {
	to := m.newest - min(m.newest, engine.Rev(1+m.r.IntN(2)))
	m.undo(runner, history.UndoOptions{To: &to}, func(name [2]string) int { return m.versionAt(name, to) })
}

func (m *authorModel) undoAuthor(runner, author string) {
	o := history.UndoOptions{Author: author}
	since := engine.Rev(0)
	if m.r.IntN(2) == 0 {
		since = engine.Rev(m.r.IntN(int(m.newest) + 1))
		o.To = &since
	}
	var want, got, wantDeleted, gotDeleted [][2]string
	result := m.undo(runner, o, func(name [2]string) int {
		target, remains := undoInModel(m.writes[name], author, since, m.newest)
		if remains && m.writes[name][target].value == "" && m.current(name) != "" {
			wantDeleted = append(wantDeleted, name)
		} else if remains {
			want = append(want, name)
		}
		return target
	})
	for _, k := range result.Kept {
		got = append(got, [2]string{k.Family, k.Key})
	}
	for _, k := range result.Deleted {
		gotDeleted = append(gotDeleted, [2]string{k.Family, k.Key})
	}
	if !slices.Equal(gotDeleted, wantDeleted) {
		m.t.Fatalf("undo of %s since %d names %q as deleted, want %q; versions: %v", author, since, gotDeleted, wantDeleted, m.writes)
	}
	if !slices.Equal(got, want) {
		m.t.Fatalf("undo of %s since %d names %q, want %q; versions: %v", author, since, got, want, m.writes)
	}
	m.named += len(want)
}

// Three writers share keys and counters, move values and undo each other. After an undo of one author, every change by that
// author is gone or named. A later write by someone else keeps the key whatever its value, unless that write was undone.
func TestUndoAuthorAgainstModel(t *testing.T) {
	reverted, named := 0, 0
	search.Rounds(t, 10, func(t *testing.T, r *rand.Rand) {
		authors := []string{"ada", "bob", "cy"}
		m := newAuthorModel(t, r, append(authors, "owner"))
		// Either the owner undoes all authors, or all authors undo one. If both were mixed, Undo could not always tell an
		// author's own undo from an older version with the same value, and would name a key too many.
		runners, undone := []string{"owner"}, authors
		if r.IntN(2) == 0 {
			runners, undone = authors, authors[:1]
		}
		pick := func(names []string) string { return names[r.IntN(len(names))] }
		for step := range 100 {
			switch kind := r.IntN(10); {
			case step == 0 || kind < 5:
				author := pick(authors)
				for range 1 + r.IntN(4) {
					m.write(author)
				}
			case kind < 7:
				m.undoRecent(pick(runners))
			default:
				m.undoAuthor(pick(runners), pick(undone))
			}
		}
		reverted, named = reverted+m.reverted, named+m.named
	})
	t.Logf("%d keys reverted, %d named", reverted, named)
	if reverted == 0 || named == 0 {
		t.Error("the histories do not exercise the law")
	}
}
