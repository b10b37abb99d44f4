package session

import (
	"fmt"
	"slices"
	"strings"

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

// WarnOfErased warns of the selected keys whose values in the state that tx reads were erased by forget, and returns these keys.
// outcome says what the command does about them. If isSelected is nil, all keys are selected.
func (s *Session) WarnOfErased(tx engine.Tx, isSelected func(family, key string) bool, outcome string) map[QueuedKey]bool {
	erasures, _ := history.Erasures(tx) // the caller's own read reports the error
	erased := make(map[QueuedKey]bool)
	var names []string
	for _, e := range erasures {
		if e.Hides(tx.Rev()) && (isSelected == nil || isSelected(e.Family, e.Key)) {
			erased[QueuedKey{e.Family, e.Key}] = true
			names = append(names, KeyName(e.Family, e.Key))
		}
	}
	if len(names) > 0 {
		slices.Sort(names)
		s.Warn(fmt.Sprintf("forget has erased what these keys held at revision %d, so %s: %s", tx.Rev(), outcome, strings.Join(slices.Compact(names), ", ")))
	}
	return erased
}
