package importexport

import (
	"iter"
	"strings"

	"kvsh/engine"
)

// An importScope holds the lowest and the highest key of an import's input, by column family.
//
// An import that compares its input with a local database does so without the write lock. If
// another process commits in the meantime, the scope tells whether the comparison has to be
// repeated.
type importScope map[string]*struct{ first, last string }

// record yields the writes unchanged, and widens the scope to include them.
func (scope importScope) record(writes iter.Seq2[engine.Write, error]) iter.Seq2[engine.Write, error] {
	return func(yield func(engine.Write, error) bool) {
		for w, err := range writes {
			keys := scope[w.Family]
			// The keys are cloned, because the input reuses their bytes for the next write.
			switch {
			case err != nil:
			case keys == nil:
				key := strings.Clone(w.Key)
				scope[strings.Clone(w.Family)] = &struct{ first, last string }{key, key}
			case w.Key < keys.first:
				keys.first = strings.Clone(w.Key)
			case w.Key > keys.last:
				keys.last = strings.Clone(w.Key)
			}
			if !yield(w, err) {
				return
			}
		}
	}
}

// involves reports whether another writer's change to a key may invalidate the comparison. With
// --delete, that is any key that the import could delete. Otherwise it is any key within the scope,
// even one that the input lacks.
func (m *comparedImport) involves(family, key string) bool {
	if m.o.Delete {
		return family == m.o.Family && strings.HasPrefix(key, m.o.AddPrefix)
	}
	keys := m.scope[family]
	return keys != nil && keys.first <= key && key <= keys.last
}
