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

// MaxNames is how many keys or revisions a message names.
const MaxNames = 10

// JoinFirst joins up to MaxNames names, which are the first of total, and says how many more there are.
func JoinFirst(names []string, total int64) string {
	names = names[:min(len(names), MaxNames)]
	text := strings.Join(names, ", ")
	if more := total - int64(len(names)); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// WarnOfErased warns of the selected keys whose values in the state that tx reads were erased by forget, and returns these keys.
// outcome says what the command does about them. If isSelected is nil, all keys are selected.
func (s *Session) WarnOfErased(tx engine.Tx, isSelected func(family, key string) bool, outcome string) map[dbconn.QueuedKey]bool {
	erasures, _ := history.Erasures(tx) // the caller's own read reports the error
	erased := make(map[dbconn.QueuedKey]bool)
	var names []string
	for _, e := range erasures {
		if e.Hides(tx.Rev()) && (isSelected == nil || isSelected(e.Family, e.Key)) {
			erased[dbconn.QueuedKey{Family: e.Family, Key: e.Key}] = true
			names = append(names, KeyName(e.Family, e.Key))
		}
	}
	if len(names) > 0 {
		slices.Sort(names)
		list := JoinFirst(slices.Compact(names), int64(len(erased)))
		s.Warn(fmt.Sprintf("forget has erased what these keys held at revision %d, so %s: %s", tx.Rev(), outcome, list))
	}
	return erased
}
