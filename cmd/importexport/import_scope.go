package importexport

import (
	"iter"
	"strings"

	"kvsh/engine"
)

// An importScope holds the lowest and the highest key of the input of an import, by column family.
type importScope map[string]*struct{ first, last string }

// record yields the writes unchanged, and widens the scope to include them.
func (scope importScope) record(writes iter.Seq2[engine.Write, error]) iter.Seq2[engine.Write, error] {
	return func(yield func(engine.Write, error) bool) {
		for w, err := range writes {
			keys := scope[w.Family]
			switch { // the input reuses its bytes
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

// involves reports whether a write to a key may change what the import has to do.
func (m *comparedImport) involves(family, key string) bool {
	if m.o.Delete {
		return family == m.o.Family && strings.HasPrefix(key, m.o.AddPrefix)
	}
	keys := m.scope[family]
	return keys != nil && keys.first <= key && key <= keys.last
}
