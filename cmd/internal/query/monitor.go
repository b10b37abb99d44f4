package query

import (
	"context"
	"strings"

	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/cmd/internal/session"
	"kvsh/format/secret"
)

// ForWorker declares that the conditions select the jobs of a worker, which one odd job must not
// stop. So Tester leaves out a job that passes a negation by accident (see eval.Machine.IsAccident),
// and a value that cannot be compared causes a warning instead of a failure. w may be nil.
func (w *Where) ForWorker() {
	if w != nil {
		w.judge().IsForWorker = true
	}
}

// skipsAccident reports whether a worker has to leave out the job that has just been selected.
func (w *Where) skipsAccident(key string) bool {
	if !w.judge().SkipsAccident() {
		return false
	}
	if w.skippedJob == "" {
		w.skippedJob = strings.Clone(key)
	}
	return true
}

// skippedJobWarning returns the warning about the first job that skipsAccident has left out. It
// returns nil if there is none, and after it has returned the warning once.
func (w *Where) skippedJobWarning() []notice.Notice {
	if w.skippedJob == "" || w.hasToldSkip {
		return nil
	}
	w.hasToldSkip = true
	return warningOf(advice.SkippedAccident(w.skippedJob))
}

// warningOf returns the notices about jobs that a worker leaves behind, which -q does not hide.
func warningOf(p advice.Problem) []notice.Notice {
	return []notice.Notice{notice.Warning(p.Text), notice.Alert(p.Hint).As(notice.KindHint)}
}

// A Monitor applies --where for a worker that takes jobs as they arrive. Other commands check all
// values before they change a key. A worker cannot, so a Monitor deals with these mistakes while
// the worker runs:
//
//   - A time is compared as text. With due<today, a job that is due in 2100 would run at once,
//     because digits sort before letters. Selects skips such a job, and warns of the first one.
//   - A negation passes by accident, or an "or" of negations is true for every value. Selects skips
//     such a job too.
//   - A field is mistyped, so that no job has it. Selects skips a job that has a near miss of the
//     field, and Warn reports the field as soon as there is evidence.
//
// The advice.Judge recognizes these mistakes. The Monitor remembers what it has told the user, so
// that a long-running worker does not repeat itself. Use a Monitor from one goroutine.
type Monitor struct {
	sel   *Selector
	judge *advice.Judge
	s     *session.Session
	ctx   context.Context

	hasSelectedJob bool

	// optionalFields has the tests whose field no job has had so far, although its name does not
	// look like a mistake. Examining a name reads the database, so it is not repeated for these
	// tests.
	optionalFields map[*syntax.Test]bool

	// Each of these messages is printed only once, however many tests it applies to.
	hasWarnedOfSkippedJob bool
	hasNotedOptionalField bool
}

// NewMonitor returns a monitor for the conditions of sel, which must have some.
func (sel *Selector) NewMonitor(ctx context.Context, s *session.Session) *Monitor {
	// What CheckDoubts has found covers only the jobs so far, so have it examined again later.
	sel.Where.isExamined, s.Settings.ReportedFields = false, nil
	return &Monitor{sel: sel, judge: sel.Where.judge(), s: s, ctx: ctx, optionalFields: map[*syntax.Test]bool{}}
}

// Selects reports whether a job meets the conditions, and not because of one of those mistakes.
func (m *Monitor) Selects(key string, value []byte) bool {
	meetsConditions := m.judge.Machine.Selects(m.ctx, key, value)
	if secret.Is(value) {
		// The machine does not test a secret, so its outcomes belong to an earlier job.
		return false
	}
	m.reconsiderOptionalFields(value)

	if meetsConditions && m.skipsForNegation(key) {
		return false
	}
	if meetsConditions && m.judge.IsJobReliable(value) {
		m.hasSelectedJob = true
		return true
	}

	for _, p := range m.judge.SkippedTimes(key, value) {
		m.judge.IsReported[p.Test] = true
		if !m.hasWarnedOfSkippedJob {
			m.hasWarnedOfSkippedJob = true
			m.s.Tell(warningOf(p)...)
		}
	}
	return false
}

// skipsForNegation reports whether the selected job has to be left out because of a slip in a
// negation, and warns of the first such job.
func (m *Monitor) skipsForNegation(key string) bool {
	w := m.sel.Where
	if m.judge.HasAlwaysTrue() {
		w.WarnOfSurprises(m.s)
		return true
	}
	isSkipped := w.skipsAccident(key)
	m.s.Tell(w.skippedJobWarning()...)
	return isSkipped
}

// reconsiderOptionalFields stops treating a field as optional once a job has it, or has a near miss
// of it. In the second case, the next call of Warn examines the name again.
func (m *Monitor) reconsiderOptionalFields(job []byte) {
	for test := range m.optionalFields {
		if !m.judge.LacksField(test) || advice.SimilarField(job, test.Field) != "" {
			delete(m.optionalFields, test)
		}
	}
}

// Warn reports mistyped fields and the first misread time as soon as the jobs show them, each once.
// It may read the database.
func (m *Monitor) Warn(ctx context.Context) {
	if !m.sel.Where.hasTestedValues() {
		return
	}
	for _, test := range m.judge.Tree.Tests {
		isExamined := m.judge.IsReported[test] || m.optionalFields[test]
		if !isExamined && m.judge.LacksField(test) {
			m.examineUnseenField(ctx, test)
		}
	}

	// A misread time may keep a job from ever running, so print the final warnings early.
	if m.judge.HasMisreadTime() {
		m.sel.Warn(ctx, m.s)
	}
}

// examineUnseenField tells the user of a field that no job has had, and remembers whether it is a
// mistake or is optional.
func (m *Monitor) examineUnseenField(ctx context.Context, test *syntax.Test) {
	p := advice.Diagnose(m.judge.UnseenField(test), m.sel.stored(ctx, m.s))
	if p.Verdict == advice.Fail || p.IsLooseTypo {
		m.s.Tell(applyVerdict(m.s, p)...)

		// One message will do for a field that is tested twice, as in "n>1 and n<9".
		for _, other := range m.judge.Tree.Tests {
			if other.Field == test.Field {
				m.judge.IsReported[other] = true
			}
		}
		return
	}
	m.optionalFields[test] = true

	// An optional field deserves a note, which -q hides, only if it may be why no job has run.
	failsLatestJob := !m.judge.Machine.Outcomes[test.ID].IsTrue
	mayBlockAllJobs := failsLatestJob && !m.hasSelectedJob
	if mayBlockAllJobs && !m.hasNotedOptionalField {
		m.hasNotedOptionalField = true
		m.s.Tell(noticesOf(p, notice.Note)...)
	}
}
