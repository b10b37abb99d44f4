package changes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
)

// These constants limit how many changes of one transaction people see.
const (
	defaultMaxChanges = 10

	// allChanges applies if the user has asked for one transaction alone.
	allChanges = math.MaxInt

	// If a transaction has more than bulkChanges changes, they are probably all alike, so a
	// terminal normally shows only bulkSample of them.
	bulkChanges = 100
	bulkSample  = 2
)

// A Span is a range of revisions. The zero Span is the whole history.
type Span struct {
	// From and To are both inclusive. A 0 leaves that end of the range open.
	From, To engine.Rev

	// ByTime means that the user gave the start as a time. Age is how long ago that time is.
	ByTime bool
	Age    time.Duration
}

func (s Span) HasStart() bool       { return s.From != 0 }
func (s Span) HasEnd() bool         { return s.To != 0 }
func (s Span) IsWholeHistory() bool { return !s.HasStart() && !s.HasEnd() }
func (s Span) isOneRevision() bool  { return s.HasStart() && s.From == s.To }

// These are the special values of CommitOptions.Limit.
const (
	NoLimit  = -1
	ShowNone = 0
)

// CommitOptions holds the operands and flags of log.
type CommitOptions struct {
	// These select transactions.
	Span
	Limit  int // the most transactions to show, or NoLimit
	Author string
	Follow bool

	// These select changes, and each is optional.
	Key   string
	Field string // the path of the only field whose changes are shown
	Grep  *regexp.Regexp
	Sel   query.Selector

	// These choose the output. Oneline excludes Raw, Field and the output modes that write a
	// script.
	Raw     bool
	Oneline bool
}

// A CommitWriter writes the transactions that the log command selects. Programs get a row for each
// change, and a script (-m kvsh) is such rows formatted as commands. People get text, with a
// heading for each transaction and its changes below:
//
//	rev 2  2026-12-25 09:19:40  bot  new prices
//	  set tea 3 -> 4
//
// Call Span and then End for past transactions, or else FollowFrom or FollowLast, which call End
// themselves. Each transaction goes through writeRecord, which applies the commitFilter and chooses
// the layout. See commitFilter for the parameter headingMatches.
type CommitWriter struct {
	s       *session.Session
	request *CommitOptions
	filter  commitFilter

	// store is nil if the database cannot be opened. Its log may still be readable.
	store dbconn.Reader

	// remaining counts down from the limit with each transaction shown. Without a limit, it is
	// negative.
	remaining int

	output format.Options

	// These are used only for rows.
	rows *format.Rows
	row  rowBuffer

	// These are used only for text.
	maxChanges  int             // the most changes to show for each transaction
	revWidth    int             // the width of the highest revision that --oneline has shown
	authorWidth int             // the width of the longest author that --oneline has shown
	uncommitted []uncommittedTx // the uncommitted transactions still to be shown, the newest first

	// These findings are reported after the last transaction.
	firstDamage   error
	erased        ErasedVersions
	similarAuthor string       // an author whose name contains the value of --author
	oldest        engine.Rev   // the oldest revision read so far, whether selected or not
	imports       []engine.Rev // the revisions read so far whose changes are only in table files
	secrets       int64        // the number of encrypted changes that --field had to skip
}

// NewCommitWriter returns a CommitWriter for the output of the session. The writer retains o.
func NewCommitWriter(ctx context.Context, s *session.Session, o *CommitOptions) (*CommitWriter, error) {
	if err := checkHasLog(ctx, s); err != nil {
		return nil, err
	}
	if err := dbpath.CheckHasFiles(s.Path()); o.Raw && err != nil {
		return nil, fmt.Errorf("--raw: %w", err)
	}
	filter, err := newCommitFilter(ctx, s, o)
	if err != nil {
		return nil, err
	}

	w := &CommitWriter{
		s:          s,
		request:    o,
		filter:     filter,
		remaining:  o.Limit,
		maxChanges: defaultMaxChanges,
		oldest:     engine.Newest,
	}
	if o.isOneRevision() {
		w.maxChanges = allChanges
	}
	if store, err := s.DB.Open(dbconn.ToRead); err == nil {
		w.store = store
	}

	w.output = s.Options()
	if o.Field != "" && w.writesScript() {
		return nil, exit.Usagef("--field cannot be used with -m kvsh, because the script would replace whole values")
	}
	if !s.ForPeople() {
		w.rows = s.Rows(session.Columns(w.columnNames()...)...)
	}
	return w, nil
}

// checkHasLog returns an error for a database in memory, a data file, or a snapshot without
// history.
func checkHasLog(ctx context.Context, s *session.Session) error {
	path := s.Path()
	if dbpath.IsURL(path) {
		return nil
	}
	if err := dbpath.CheckOnDisk(path); err != nil {
		return err
	}
	if session.IsDataFile(path) {
		return exit.Refusedf("a data file has no log")
	}

	if dbpath.IsSnapshot(path) {
		snapshot := backups.ReadUnlocked(ctx, path, s.Keys.ForSnapshots(ctx))
		if !backups.HasHistory(snapshot.Info) {
			return exit.Refusedf("a snapshot has no log")
		}
	}
	return nil
}

func (w *CommitWriter) writesRows() bool      { return w.rows != nil }
func (w *CommitWriter) writesText() bool      { return !w.writesRows() }
func (w *CommitWriter) showsAllChanges() bool { return w.maxChanges == allChanges }

// writesScript reports whether the output is a script, whose effect depends on the order of its
// lines.
func (w *CommitWriter) writesScript() bool {
	return w.output.IsScript()
}

func (w *CommitWriter) hasLimit() bool  { return w.remaining >= 0 }
func (w *CommitWriter) isAtLimit() bool { return w.remaining == 0 }

// HasShownNone reports whether no transaction has been shown yet. With both -f and --limit, it is
// always false once following has begun.
func (w *CommitWriter) HasShownNone() bool { return w.remaining == w.request.Limit }

// countShown counts a transaction, and returns query.ErrEnough at the limit.
func (w *CommitWriter) countShown() error {
	w.remaining--
	if w.isAtLimit() {
		return query.ErrEnough
	}
	return nil
}

// writeRecord writes a transaction if any of it is selected. It returns query.ErrEnough at the
// limit.
func (w *CommitWriter) writeRecord(ctx context.Context, r record) error {
	if r.isUnreadable() {
		w.reportUnreadable(r)
		return ctx.Err()
	}

	w.oldest = min(w.oldest, r.Rev)
	if r.Imported > 0 {
		w.imports = append(w.imports, r.Rev)
	}
	w.writeUncommittedSince(r.Stamp.Time())

	// Test the author first, because counting the hidden writes of a large transaction is slow. A
	// partial match passes this test, so that End can suggest the whole name.
	isSameOrSimilarAuthor := strings.Contains(r.Author, w.request.Author)
	if !isSameOrSimilarAuthor {
		return ctx.Err()
	}
	r, isVisible := w.visiblePart(ctx, r)
	if !isVisible {
		return ctx.Err()
	}
	if !w.filter.selectsAuthor(r) {
		w.similarAuthor = r.Author
		return ctx.Err()
	}

	headingMatches := w.filter.grepsHeading(r)
	switch {
	case w.request.Oneline:
		return w.writeOneline(ctx, r, headingMatches)
	case r.isEmpty():
		return w.writeEmpty(r, headingMatches)
	case r.Imported > 0 && w.summarizesImport(headingMatches):
		w.writeHeading(r)
		fmt.Fprintf(w.s.Data, "  %s\n", w.describeLarge(ctx, r))
		return w.countShown()
	case w.request.Field != "":
		return w.writeFieldChanges(ctx, r, headingMatches)
	}
	return w.writeChanges(ctx, r, headingMatches)
}

// visiblePart removes the hidden writes of a transaction, such as sync metadata (see visible.go).
// It skips that work if the changes are filtered, because the filter rejects hidden writes anyway,
// and counting them in a large transaction is slow.
func (w *CommitWriter) visiblePart(ctx context.Context, r record) (_ record, isVisible bool) {
	if r.Skipped > 0 {
		return r, w.writesText() // A fork changes nothing, and only explains the numbers to people.
	}
	if w.filter.filtersChanges() {
		return r, true
	}
	return visiblePart(ctx, w.s, w.store, r)
}

// summarizesImport reports whether one line takes the place of the changes of an import, or of
// another large transaction whose changes are not in the log.
func (w *CommitWriter) summarizesImport(headingMatches bool) bool {
	return w.writesText() && !w.showsAllChanges() && w.filter.selectsAllChanges(headingMatches)
}

// showsHeadingAlone reports whether a transaction is shown even if it has no changes to list.
func (w *CommitWriter) showsHeadingAlone(headingMatches bool) bool {
	return w.filter.selectsAllChanges(headingMatches) && !w.writesScript()
}

// writeEmpty writes a transaction that has no changes, if it is selected.
func (w *CommitWriter) writeEmpty(r record, headingMatches bool) error {
	if !w.showsHeadingAlone(headingMatches) {
		return nil
	}
	if w.writesText() {
		w.writeHeading(r)
		return w.countShown()
	}

	rowErr := w.rows.Row(w.cells(r, nil)...)
	limitErr := w.countShown()
	return cmp.Or(rowErr, limitErr)
}

// writeChanges writes the selected changes of a transaction. People also see its heading, if any
// change is selected.
func (w *CommitWriter) writeChanges(ctx context.Context, r record, headingMatches bool) error {
	maxChanges := w.maxChangesOf(r, headingMatches)
	selected := 0
	err := w.eachWrite(ctx, r, func(e *engine.Write) error {
		if !w.filter.selects(e, headingMatches) {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		selected++
		isErased := w.isErased(ctx, r, e)
		if w.writesRows() {
			return w.rows.Row(w.cells(r, e)...)
		}

		// If the text cannot be written, the next flush returns the error.
		if selected == 1 {
			w.writeHeading(r)
		}
		switch {
		case selected > maxChanges:
		case isErased:
			fmt.Fprintln(w.s.Data, w.opLine(ErasedOp, e))
		default:
			fmt.Fprintln(w.s.Data, w.changeText(ctx, r, e))
		}
		return ctx.Err()
	})
	if err := w.skipUnreadableChanges(r, err); err != nil {
		return err
	}

	if selected == 0 {
		return nil
	}
	if selected > maxChanges && w.writesText() {
		fmt.Fprintf(w.s.Data, "  … %d more%s\n", selected-maxChanges, w.showAllHint(r.Rev))
	}
	return w.countShown()
}

// isErased reports whether a change of r is a delete that stands for an erased version.
func (w *CommitWriter) isErased(ctx context.Context, r record, e *engine.Write) bool {
	return e.Delete && w.erased.Has(ctx, w.store, e.Family, e.Key, r.Rev)
}

// maxChangesOf returns how many changes of a transaction people see.
func (w *CommitWriter) maxChangesOf(r record, headingMatches bool) int {
	isBulk := len(r.Writes) > bulkChanges && w.filter.selectsAllChanges(headingMatches)
	maySample := w.output.Terminal && !w.showsAllChanges()
	if isBulk && maySample {
		return bulkSample
	}
	return w.maxChanges
}

// wouldShow reports whether writeRecord would show a readable transaction. It prints nothing.
func (w *CommitWriter) wouldShow(ctx context.Context, r record) (bool, error) {
	r, isVisible := w.visiblePart(ctx, r)
	if !isVisible || !w.filter.selectsAuthor(r) {
		return false, ctx.Err()
	}
	headingMatches := w.filter.grepsHeading(r)
	isEmptyOrImport := r.isEmpty() || r.Imported > 0
	if isEmptyOrImport && w.showsHeadingAlone(headingMatches) {
		return true, nil
	}

	found, err := w.findSelectedChange(ctx, r, headingMatches)
	switch {
	case found:
		return true, nil
	case errors.Is(err, engine.ErrHistoryGone), errors.Is(err, engine.ErrUnavailable):
		return false, nil // writeRecord reports the changes that are gone.
	}
	return false, err
}

// findSelectedChange reads a transaction up to its first selected change. The error matters only if
// there is no such change.
func (w *CommitWriter) findSelectedChange(ctx context.Context, r record, headingMatches bool) (found bool, err error) {
	if w.request.Field != "" {
		// A copy of the writer does the search, so that secrets are not counted twice.
		trial := *w
		err = trial.eachFieldChange(ctx, r, headingMatches, func(*engine.Write, field.Value, field.Value) error {
			found = true
			return query.ErrEnough
		})
		return found, err
	}

	err = w.eachWrite(ctx, r, func(e *engine.Write) error {
		if w.filter.selects(e, headingMatches) {
			found = true
			return query.ErrEnough
		}
		return ctx.Err()
	})
	return found, err
}

// Flush writes any buffered output.
func (w *CommitWriter) Flush() error {
	if w.writesRows() {
		if err := w.rows.Flush(); err != nil {
			return err
		}
	}
	return w.s.FlushOutput()
}

// End finishes the output, and explains an empty or incomplete result. It returns err if that is
// not nil, or else an error of the output, or else the first damage that was found.
func (w *CommitWriter) End(err error) error {
	if err == nil && !w.isAtLimit() {
		// The remaining uncommitted transactions are older than every commit that was read.
		w.writeUncommittedSince(time.Time{})
	}
	if w.writesRows() {
		err = cmp.Or(err, w.rows.Close())
	}

	if w.similarAuthor != "" && w.HasShownNone() {
		w.s.Note("--author needs the whole name, such as " + w.similarAuthor)
	}
	w.erased.Note(w.s)
	query.WarnOfSecretFields(w.s, w.secrets)
	isFieldUnchanged := w.request.Field != "" && w.HasShownNone()
	if err == nil && isFieldUnchanged {
		w.s.Note("no selected transaction changed the field " + quote.Word(w.request.Field))
	}
	return cmp.Or(err, w.firstDamage)
}
