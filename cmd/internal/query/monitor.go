package query

import (
	"cmp"
	"context"
	"slices"

	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/format/field"
	"kvsh/format/secret"
)

// A Monitor applies --where for a worker that takes jobs as they arrive. Such a worker cannot check all values before it changes
// the first key, nor leave its warnings for the end, and one odd job must not stop it. Use a Monitor from one goroutine.
type Monitor struct {
	sel  *Selector
	s    *session.Session
	test func(key string, value []byte) bool

	hasSelected     bool
	hasNotedField   bool
	hasWarnedOfSkip bool
	isPlausible     map[*condition]bool // no value has had the field so far, but nothing suggests a typo
}

// NewMonitor returns a monitor for the conditions of sel, which must have some.
func (sel *Selector) NewMonitor(ctx context.Context, s *session.Session) *Monitor {
	return &Monitor{sel: sel, s: s, test: sel.Where.Tester(ctx), isPlausible: map[*condition]bool{}}
}

// Selects reports whether a job meets the conditions without any time being ordered as text. It warns of the first job that it
// skips for that reason.
func (m *Monitor) Selects(key string, value []byte) bool {
	w := m.sel.Where
	isSelected := m.test(key, value)
	if secret.Is(value) { // The conditions have no outcome.
		return false
	}
	for c := range m.isPlausible {
		if c.findings.seen || SimilarField(value, c.name) != "" {
			delete(m.isPlausible, c)
		}
	}
	isSound := func(c *condition) bool { return c.outcome.isTrue && !c.hasOrderedTimeAsText(value) }
	if isSelected && w.formula.holds(w.all, isSound) {
		m.hasSelected = true
		return true
	}
	w.formula.eachDecisive(w.all, func(c *condition) {
		if c.hasOrderedTimeAsText(value) {
			m.warnOfSkip(c, key)
		}
	})
	return false
}

// hasOrderedTimeAsText reports whether the outcome of c rests on the alphabetical order of a time, in which 2100-01-01 comes before
// the word "today".
func (c *condition) hasOrderedTimeAsText(value []byte) bool {
	if !c.orders() {
		return false
	}
	if c.ordersByWord("now") || c.ordersByWord("today") {
		if text := field.GetOne(value, c.name).Text(); field.IsNumber(text) || looksLikeDate(text) {
			return true
		}
	}
	switch v := c.outcome.value; c.outcome.caveat {
	case field.TextOrder:
		return looksLikeDate(v.Text())
	case field.AsText:
		_, isTime := field.TimeOf(v)
		if c.hasBareNow() || c.matters(field.AsText) {
			return isTime
		}
		// Most values are words. So a number is more likely an ID than a Unix time, and double quotes say that text is meant.
		return isTime && !field.IsNumber(v.Text()) && c.terms[0].quoting != field.DoubleQuoted
	}
	return false
}

func (m *Monitor) warnOfSkip(c *condition, key string) {
	c.isReported = true
	if m.hasWarnedOfSkip {
		return
	}
	m.hasWarnedOfSkip = true
	hint := "compare with a time like 2026-11-03, -7d or now(); if text is meant, put it in double quotes"
	if c.outcome.caveat == field.TextOrder {
		var skipped field.Tally
		skipped.Add(key, c.outcome.value)
		hint = cmp.Or(ConversionHint(skipped), hint)
	} else if c.hasBareNow() {
		hint = bareNowHint
	}
	m.s.Warn(quote.Bare(c.text) + ": skipping jobs whose time would be compared as text, such as " + quote.Word(key))
	m.s.Tell(notice.Alert(hint).As(notice.KindHint))
}

// Warn reports mistyped fields and misread times as soon as the values show them, each once. It may read the database.
func (m *Monitor) Warn(ctx context.Context) {
	w := m.sel.Where
	if !w.hasTestedValues() {
		return
	}
	for _, c := range w.all {
		if !c.isReported && !w.hasKnownField(c) {
			m.warnIfMistyped(ctx, c)
		}
	}
	if slices.ContainsFunc(w.all, func(c *condition) bool { return !c.isReported && c.hasMisreadTime() }) {
		m.sel.Warn(ctx, m.s)
	}
}

// warnIfMistyped examines a field that no value has had. If it may be optional, it is not examined again until a job has a field
// with a similar name.
func (m *Monitor) warnIfMistyped(ctx context.Context, c *condition) {
	if m.isPlausible[c] {
		return
	}
	p := m.sel.Where.unseenFieldProblem(c)
	if p.mayBeMeant && m.sel.findMistake(ctx, m.s, c.name) == (nameMistake{}) {
		m.isPlausible[c] = true
		if !m.hasSelected && !c.outcome.isTrue && !m.hasNotedField { // The field may be why nothing runs. -q hides this note.
			m.hasNotedField = true
			p.tell(m.s, false)
		}
		return
	}
	c.isReported = true
	m.sel.tellProblem(ctx, m.s, p)
}

// hasMisreadTime reports whether a date could not be read, or was compared with the word now.
func (c *condition) hasMisreadTime() bool {
	if c.hasBareNow() {
		return c.findings.flagged[field.AsText].N > 0 && c.matters(field.AsText)
	}
	return c.findings.flagged[field.Incomparable].IsFigure && c.ordersTimes()
}
