package manifest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
)

// A restore skips revisions with a fork; see engine.ForkAfter. It only plans the fork, in MANIFEST,
// and the first write adds the record to the log. Until then the database equals its backup, so it
// can still become a replica, or serve as the source of a repair.
//
// The entry stays afterward. If the record is damaged, it tells a repair that no commit was lost.

const (
	// settingForks is a hidden setting with a word for each fork, such as "3-1000412", oldest first.
	settingForks = "forks"
	forkFormat   = "%d-%d"
)

// A Fork says that the commit after revision Previous has the revision Rev.
type Fork struct{ Previous, Rev engine.Rev }

// Forks returns the planned and the written forks, oldest first. A replica may lack the forks that
// it has received.
func (m *Manifest) Forks() (forks []Fork) {
	for word := range strings.FieldsSeq(m.Setting(settingForks, "")) {
		var f Fork
		if _, err := fmt.Sscanf(word, forkFormat, &f.Previous, &f.Rev); err == nil && f.Rev > f.Previous+1 {
			forks = append(forks, f)
		}
	}
	return forks
}

// ForkAfter returns the revision of the fork that must follow a revision, if there is one.
func (m *Manifest) ForkAfter(previous engine.Rev) (rev engine.Rev, ok bool) {
	for _, f := range m.Forks() {
		if f.Previous == previous {
			return f.Rev, true
		}
	}
	return 0, false
}

// IsFork reports whether rev is the revision of a listed fork.
func (m *Manifest) IsFork(rev engine.Rev) bool {
	return slices.ContainsFunc(m.Forks(), func(f Fork) bool { return f.Rev == rev })
}

// PlanFork makes the first write to a new database skip revisions. m must have its final history
// and its final flushed position.
func (m *Manifest) PlanFork(now time.Time) {
	last := m.Flushed
	isOutsideHistory := func(f Fork) bool { return f.Rev < m.HistoryFrom || f.Rev > last.Rev }
	forks := slices.DeleteFunc(m.Forks(), isOutsideHistory)
	forks = append(forks, Fork{Previous: last.Rev, Rev: engine.ForkAfter(last.Rev, last.Stamp, now)})

	var words []string
	for _, f := range forks {
		words = append(words, fmt.Sprintf(forkFormat, f.Previous, f.Rev))
	}
	m.Set(settingForks, strings.Join(words, " "))
}
