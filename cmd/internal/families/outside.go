package families

import (
	"maps"
	"slices"
	"strings"

	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/format"
)

// OutsideKeys collects the keys that a command changes outside the column family of --cf, by
// family, so that it can warn about them.
type OutsideKeys map[string]*familyKeys

// familyKeys summarizes the changed keys of one column family.
type familyKeys struct {
	first []string // at most maxNamedKeys, quoted
	last  string   // the key that was added last
	count int64
}

// maxNamedKeys is how many keys a warning names. It only counts the rest.
const maxNamedKeys = 5

// Add counts a changed key if it is outside --cf. The keys of a family must come in ascending
// order. A key that breaks the order means that the transaction is being retried, so the count of
// its family starts again.
func (outside OutsideKeys) Add(s *session.Session, family, key string) {
	if s.Settings.Family == "" || s.Settings.Family == family {
		return
	}
	keys := outside[family]
	if keys == nil || key <= keys.last {
		keys = &familyKeys{}
		outside[family] = keys
	}
	keys.last = strings.Clone(key)
	keys.count++
	if len(keys.first) < maxNamedKeys {
		keys.first = append(keys.first, quote.Word(key))
	}
}

// Warn prints a warning for each family. The names of its keys follow intro.
func (outside OutsideKeys) Warn(s *session.Session, intro string) {
	for _, family := range slices.Sorted(maps.Keys(outside)) {
		keys := outside[family]
		name := "the default family"
		if family != "" {
			name = "the family " + quote.Word(family)
		}
		text := intro + " " + strings.Join(keys.first, ", ")
		if more := keys.count - int64(len(keys.first)); more > 0 {
			text += " and " + format.HumanPlural(more, "more key")
		}
		s.Warn("--cf is ignored: " + text + " in " + name)
	}
}
