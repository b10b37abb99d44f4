package session

import (
	"fmt"
	"slices"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/format"
)

// KeyName returns a key as messages show it, with its column family unless that is the default one.
func KeyName(family, key string) string {
	if family == "" {
		return format.Word([]byte(key))
	}
	return family + "/" + format.Word([]byte(key))
}

// MaxNames is the largest number of keys or revisions that a message lists.
const MaxNames = 10

// JoinFirst joins the first MaxNames names with commas, and counts the rest, as in "a, b and 7
// more". total is the length of the whole list, of which names may be only the beginning.
func JoinFirst(names []string, total int64) string {
	names = names[:min(len(names), MaxNames)]
	text := strings.Join(names, ", ")
	if more := total - int64(len(names)); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// ErasedKeys are the keys whose values forget has erased from a past state.
type ErasedKeys struct {
	listed    map[dbconn.QueuedKey]bool
	mayBeMore bool // too many were erased to list them
}

// Has reports whether a key may have had a value in that state. isMissing says whether the state
// lacks the key.
func (e ErasedKeys) Has(family, key string, isMissing bool) bool {
	return (e.mayBeMore && isMissing) || e.listed[dbconn.QueuedKey{Family: family, Key: key}]
}

// IsEmpty reports whether no key is affected.
func (e ErasedKeys) IsEmpty() bool { return len(e.listed) == 0 && !e.mayBeMore }

// WarnOfErased is for a command that reads a past state through tx. If the command forget has
// erased the values that some keys had in that state, WarnOfErased warns of these keys and returns
// them.
//
// It considers only the keys for which isSelected is true, or all keys if isSelected is nil.
// outcome completes the warning with what the command does about them, as in "restore leaves them
// alone".
func (s *Session) WarnOfErased(tx engine.Tx, isSelected func(family, key string) bool, outcome string) ErasedKeys {
	erasures, err := history.Erasures(tx)
	s.DB.FailCheck(err) // Without the list, an erased key would pass for a deleted one.

	erased := ErasedKeys{listed: make(map[dbconn.QueuedKey]bool)}
	var names []string
	for _, e := range erasures {
		switch {
		case !e.Hides(tx.Rev()):
		case e.IsOfAnyKey():
			erased.mayBeMore = true
		case isSelected == nil || isSelected(e.Family, e.Key):
			erased.listed[dbconn.QueuedKey{Family: e.Family, Key: e.Key}] = true
			names = append(names, KeyName(e.Family, e.Key))
		}
	}

	if erased.mayBeMore {
		s.Warn(fmt.Sprintf("forget may have erased any of the keys that are missing at revision %d, so %s", tx.Rev(), outcome))
	}
	if len(names) > 0 {
		slices.Sort(names)
		list := JoinFirst(slices.Compact(names), int64(len(erased.listed)))
		s.Warn(fmt.Sprintf("forget has erased what these keys held at revision %d, so %s: %s", tx.Rev(), outcome, list))
	}
	return erased
}
