package query

import (
	"slices"

	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/session"
)

// A surprise is a problem of a condition that was read correctly, but has probably selected more
// keys than the user expects. For example, age<>30 also selects the keys without an age. A command
// that changes keys calls one of the three methods below before it asks or acts. Only the first
// call that finds surprises prints them. In all three methods, w may be nil.

// WarnOfSurprises prints the surprises.
func (w *Where) WarnOfSurprises(s *session.Session) {
	if w != nil {
		w.tellSurprisesOnce(s, w.surprises(), tell)
	}
}

// WarnOfEdit is like WarnOfSurprises, and also warns of values that are selected only because of
// their letter case. If the condition is probably a mistake, the command will name its undo.
func (w *Where) WarnOfEdit(s *session.Session) {
	if w == nil {
		return
	}
	problems := w.surprisesOfChange()
	hasTold := w.tellSurprisesOnce(s, problems, tell)
	if hasTold && slices.ContainsFunc(problems, advice.Problem.IsLikelyMistake) {
		s.OfferUndo()
	}
}

// WarnOfDeletion warns as WarnOfEdit does, but -q hides nothing. It reports whether it has warned.
func (w *Where) WarnOfDeletion(s *session.Session) bool {
	return w != nil && w.tellSurprisesOnce(s, w.surprisesOfChange(), tellAsAlert)
}

func (w *Where) surprises() []advice.Problem {
	return slices.Concat(advice.SQLDifferences(w.tree, w.observed()), advice.AlwaysTrue(w.tree, w.observed()))
}

func (w *Where) surprisesOfChange() []advice.Problem {
	return slices.Concat(w.surprises(), advice.OtherCase(w.tree, w.observed()))
}

// tellSurprisesOnce passes each problem to show, unless an earlier call has shown some. It reports
// whether it has shown any.
func (w *Where) tellSurprisesOnce(
	s *session.Session, problems []advice.Problem, show func(*session.Session, advice.Problem),
) bool {
	if w.hasToldSurprises || len(problems) == 0 {
		return false
	}
	for _, p := range problems {
		show(s, p)
	}
	w.hasToldSurprises = true
	return true
}
