package query

import (
	"context"
	"strings"

	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/query/eval"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/cmd/internal/session"
	"kvsh/format/secret"
)

// ForWorker declares that the conditions select the jobs of a worker, which one odd job must not
// stop. So Tester leaves out a job that passes a negation by accident (see eval.Machine.IsAccident),
// and a value that cannot be compared causes a warning instead of a failure. w may be nil.
func (w *Where) ForWorker() {
	if w != nil {
		w.isForWorker = true
	}
}

// skipsAccident reports whether a worker has to leave out the job that has just been selected.
func (w *Where) skipsAccident(key string) bool {
	if !w.isForWorker || !w.machine().IsAccident() {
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
	return warningOf(advice.Problem{
		Text: "skipping jobs that are no records, or that pass a negation only by their letter case, such as " + quote.Word(w.skippedJob),
		Hint: `to run them, put the text in double quotes, or write (FIELD!=x or FIELD is null)`,
	})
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
// A condition is a formula of tests (syntax.Test), which an eval.Machine evaluates. Use a Monitor
// from one goroutine.
type Monitor struct {
	sel   *Selector
	where *Where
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
	return &Monitor{sel: sel, where: sel.Where, s: s, ctx: ctx, optionalFields: map[*syntax.Test]bool{}}
}

// Selects reports whether a job meets the conditions, and not because of one of those mistakes.
func (m *Monitor) Selects(key string, value []byte) bool {
	j := testedJob{key: key, value: value, machine: m.where.machine()}
	meetsConditions := j.machine.Selects(m.ctx, key, value)
	if secret.Is(value) {
		// The machine does not test a secret, so its outcomes belong to an earlier job.
		return false
	}
	m.reconsiderOptionalFields(j)

	if meetsConditions && m.skipsForNegation(key) {
		return false
	}
	if meetsConditions && m.where.tree.Formula.Holds(j.passesReliably) {
		m.hasSelectedJob = true
		return true
	}
	m.warnIfSkippedForTime(j)
	return false
}

// skipsForNegation reports whether the selected job has to be left out because of a slip in a
// negation, and warns of the first such job.
func (m *Monitor) skipsForNegation(key string) bool {
	w := m.where
	if len(advice.AlwaysTrue(w.tree, w.observed())) > 0 {
		w.WarnOfSurprises(m.s)
		return true
	}
	isSkipped := w.skipsAccident(key)
	m.s.Tell(w.skippedJobWarning()...)
	return isSkipped
}

// A testedJob is the job that a machine has tested last. The machine has the outcome of each test.
type testedJob struct {
	key     string
	value   []byte
	machine *eval.Machine
}

// passesReliably reports whether the job passes a test, and neither by comparing a time as text
// nor because the test's field is misspelled.
func (j testedJob) passesReliably(test *syntax.Test) bool {
	return j.machine.Outcomes[test.ID].IsTrue && !j.comparesTimeAsText(test) && !j.hasNearMiss(test)
}

// hasNearMiss reports whether no job has had the field of a test, and this job has a near miss of it.
func (j testedJob) hasNearMiss(test *syntax.Test) bool {
	isUnseen := !j.machine.Seen.Tests[test.ID].FieldSeen
	return isUnseen && advice.SimilarField(j.value, test.Field) != ""
}

func (j testedJob) comparesTimeAsText(test *syntax.Test) bool {
	return advice.OrdersTimeAsText(test, &j.machine.Seen.Tests[test.ID], j.machine.Outcomes[test.ID], j.value)
}

// reconsiderOptionalFields stops treating a field as optional once a job has it, or has a field
// with a similar name. In the second case, the next call of Warn examines the name again.
func (m *Monitor) reconsiderOptionalFields(j testedJob) {
	for test := range m.optionalFields {
		isSeen := j.machine.Seen.Tests[test.ID].FieldSeen
		if isSeen || advice.SimilarField(j.value, test.Field) != "" {
			delete(m.optionalFields, test)
		}
	}
}

// warnIfSkippedForTime warns of a job that was not selected, if a test that could have changed the
// result has compared a time as text.
func (m *Monitor) warnIfSkippedForTime(j testedJob) {
	j.machine.EachRelevantTest(func(test *syntax.Test) {
		if !j.comparesTimeAsText(test) {
			return
		}
		m.where.markReported(test)
		if !m.hasWarnedOfSkippedJob {
			m.hasWarnedOfSkippedJob = true
			m.s.Tell(warningOf(advice.SkippedJob(test, j.machine.Outcomes[test.ID], j.key))...)
		}
	})
}

// Warn reports mistyped fields and the first misread time as soon as the jobs show them, each once.
// It may read the database.
func (m *Monitor) Warn(ctx context.Context) {
	if !m.where.hasTestedValues() {
		return
	}
	for _, test := range m.where.tree.Tests {
		isExamined := m.where.isReported[test] || m.optionalFields[test]
		if !isExamined && m.where.lacksField(test) {
			m.examineUnseenField(ctx, test)
		}
	}

	// A misread time may keep a job from ever running, so print the final warnings early.
	if m.hasUnreportedMisreadTime() {
		m.sel.Warn(ctx, m.s)
	}
}

// examineUnseenField decides whether a field that no job has had is a mistake or is optional, and
// tells the user.
func (m *Monitor) examineUnseenField(ctx context.Context, test *syntax.Test) {
	problem := advice.UnseenField(m.where.tree, m.where.observed(), test)
	isOptional := problem.MayBeMeant && !m.sel.checkName(ctx, m.s, test.Field).isMistake()
	if !isOptional {
		m.where.markReported(test)
		m.s.Tell(m.sel.examineProblem(ctx, m.s, problem)...)
		return
	}
	m.optionalFields[test] = true

	// An optional field deserves a note, which -q hides, only if it may be why no job has run.
	failsLatestJob := !m.where.machine().Outcomes[test.ID].IsTrue
	mayBlockAllJobs := failsLatestJob && !m.hasSelectedJob
	if mayBlockAllJobs && !m.hasNotedOptionalField {
		m.hasNotedOptionalField = true
		m.s.Tell(noticesOf(problem, notice.Note)...)
	}
}

// hasUnreportedMisreadTime reports whether a test of which the user has not been warned has met a
// date that kvsh cannot read.
func (m *Monitor) hasUnreportedMisreadTime() bool {
	for _, test := range m.where.tree.Tests {
		seen := &m.where.observed().Tests[test.ID]
		if !m.where.isReported[test] && advice.HasMisreadTime(test, seen) {
			return true
		}
	}
	return false
}
