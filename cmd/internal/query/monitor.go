package query

import (
	"context"

	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/cmd/internal/session"
	"kvsh/format/secret"
)

// A Monitor applies --where for a worker that takes jobs as they arrive. Such a worker cannot check all values before it changes
// the first key, nor leave its warnings for the end, and one odd job must not stop it. Use a Monitor from one goroutine.
type Monitor struct {
	sel *Selector
	s   *session.Session
	ctx context.Context

	hasSelected     bool
	hasNotedField   bool
	hasWarnedOfSkip bool
	isPlausible     map[*syntax.Test]bool // no value has had the field so far, but nothing suggests a typo
}

// NewMonitor returns a monitor for the conditions of sel, which must have some.
func (sel *Selector) NewMonitor(ctx context.Context, s *session.Session) *Monitor {
	sel.Where.isReported = map[*syntax.Test]bool{}
	return &Monitor{sel: sel, s: s, ctx: ctx, isPlausible: map[*syntax.Test]bool{}}
}

// Selects reports whether a job meets the conditions without any time being ordered as text. It warns of the first job that it
// skips for that reason.
func (m *Monitor) Selects(key string, value []byte) bool {
	w, machine := m.sel.Where, m.sel.Where.machine()
	isSelected := machine.Selects(m.ctx, key, value)
	if secret.Is(value) { // The tests have no outcomes.
		return false
	}

	for test := range m.isPlausible {
		if machine.Seen.Tests[test.ID].FieldSeen || advice.SimilarField(value, test.Field) != "" {
			delete(m.isPlausible, test)
		}
	}

	isMisordered := func(test *syntax.Test) bool {
		return advice.OrdersTimeAsText(test, &machine.Seen.Tests[test.ID], machine.Outcomes[test.ID], value)
	}
	isSound := func(test *syntax.Test) bool { return machine.Outcomes[test.ID].IsTrue && !isMisordered(test) }
	if isSelected && w.tree.Formula.Holds(isSound) {
		m.hasSelected = true
		return true
	}

	machine.EachRelevantTest(func(test *syntax.Test) {
		if !isMisordered(test) {
			return
		}
		if !m.hasWarnedOfSkip {
			warnOf(m.s, advice.SkippedJob(test, machine.Outcomes[test.ID], key))
		}
		w.isReported[test], m.hasWarnedOfSkip = true, true
	})
	return false
}

// Warn reports mistyped fields and misread times as soon as the values show them, each once. It may read the database.
func (m *Monitor) Warn(ctx context.Context) {
	w := m.sel.Where
	if !w.hasTestedValues() {
		return
	}
	hasMisreadTime := false
	for i, test := range w.tree.Tests {
		if !w.isReported[test] && w.lacksField(test) {
			m.warnIfMistyped(ctx, test)
		}
		if !w.isReported[test] && advice.HasMisreadTime(test, &w.observed().Tests[i]) {
			hasMisreadTime = true
		}
	}
	if hasMisreadTime {
		m.sel.Warn(ctx, m.s)
	}
}

// warnIfMistyped examines a field that no value has had. If it may be optional, it is not examined again until a job has a field
// with a similar name.
func (m *Monitor) warnIfMistyped(ctx context.Context, test *syntax.Test) {
	if m.isPlausible[test] {
		return
	}
	w := m.sel.Where
	p := advice.UnseenField(w.observed(), test)
	if p.MayBeMeant && m.sel.findMistake(ctx, m.s, test.Field) == (nameMistake{}) {
		m.isPlausible[test] = true
		mayBlockAllJobs := !m.hasSelected && !w.machine().Outcomes[test.ID].IsTrue
		if mayBlockAllJobs && !m.hasNotedField { // -q hides this note.
			m.hasNotedField = true
			tell(m.s, p, false)
		}
		return
	}
	w.isReported[test] = true
	m.sel.tellProblem(ctx, m.s, p)
}
