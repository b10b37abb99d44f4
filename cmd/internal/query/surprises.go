package query

import (
	"slices"

	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/session"
)

// A surprise is a problem of a condition that was read correctly, but has probably selected more
// keys than the user expects. For example, age<>30 also selects the keys without an age.

// WarnOfSurprises tells the user of the surprises before edit or work acts, rather than afterwards.
// w may be nil.
func (w *Where) WarnOfSurprises(s *session.Session) {
	if w != nil {
		TellUnlessRefused(s, w.judgeSurprisesOnce(s)...)
	}
}

func (w *Where) surprises() []advice.Problem {
	return slices.Concat(advice.SQLDifferences(w.tree, w.observed()), advice.AlwaysTrue(w.tree, w.observed()))
}

// judgeSurprisesOnce passes each surprise to judge, unless an earlier call has found some.
func (w *Where) judgeSurprisesOnce(s *session.Session) (notes []notice.Notice) {
	if w.hasToldSurprises {
		return nil
	}
	for _, p := range w.surprises() {
		w.hasToldSurprises = true
		notes = append(notes, w.judge(s, p)...)
	}
	return notes
}
