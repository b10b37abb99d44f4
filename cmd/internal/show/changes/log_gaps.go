package changes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbconn/past"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/setting"
	"kvsh/format"
)

// This file reports three reasons why the output of log can be incomplete, so that the user does
// not take a missing transaction for one that never happened:
//
//	reason                                          reported by
//	retention has trimmed old transactions          ReportTrimmed, NoteHistoryStart
//	a repair has lost transactions (a gap)          WarnOfGaps
//	the log or the table of an import is damaged    reportUnreadable, skipUnreadableChanges
//
// After reporting damage, the listing usually continues. The first such error is saved for End to
// return.

// WarnOfGaps warns if a repair has lost transactions between two revisions, unless the output shows
// the loss: a repair leaves an empty transaction in place of a lost record, and an unfiltered
// listing includes it. If the limit was reached, the revisions that were not read are ignored.
func (w *CommitWriter) WarnOfGaps(ctx context.Context, store dbconn.Reader, from, to engine.Rev) {
	if w.isAtLimit() {
		from = w.oldest
	}
	showsEmptyTransactions := w.filter.selectsEverything() && !w.writesScript()
	past.WarnOfLostRecords(ctx, w.s, store, from, to, showsEmptyTransactions)
	past.WarnOfLostImports(ctx, w.s, store, w.imports)
}

// ReportTrimmed tells the user if the requested span starts with transactions that the history no
// longer has, unless the limit was reached. It returns an error if the user asked for revisions,
// and all are gone. A script gets a warning even without a span, because a replay is expected to
// start at revision 1.
func (w *CommitWriter) ReportTrimmed(ctx context.Context, store dbconn.Reader) error {
	if w.isAtLimit() {
		return nil
	}
	if w.request.IsWholeHistory() && !w.writesScript() {
		return NoteHistoryStart(ctx, w.s, notice.LevelNote)
	}

	firstState, _, err := store.Beginning(ctx)
	if err != nil {
		return err
	}
	isTrimmed := firstState > 1

	// The state at firstState is kept, but the transaction that made it may be gone. Assume that it
	// is, unless the listing has read it.
	lastGone := min(w.oldest-1, firstState)
	firstWanted := max(w.request.From, 1)
	if !isTrimmed || lastGone < firstWanted {
		return nil
	}

	gone := fmt.Errorf("the transactions up to revision %d are %w", lastGone, engine.ErrHistoryGone)
	switch {
	case w.request.ByTime:
		// A span such as 7d often reaches beyond the history.
		w.s.AlertIf(w.exceedsRetention(ctx, store), gone.Error())
	case w.request.HasEnd() && w.request.To <= lastGone:
		return gone
	default:
		w.s.Warn(gone.Error())
	}
	return nil
}

// exceedsRetention reports whether the span reaches further back than history.keep, so that every
// run will lack its start. A shorter span lacks its start only for a while, as it does after a
// restore.
func (w *CommitWriter) exceedsRetention(ctx context.Context, store dbconn.Reader) bool {
	settings, ok := store.(setting.Store)
	if !ok {
		return false
	}
	keep, err := setting.KeepOf(ctx, settings)
	return err == nil && w.request.Age > keep
}

// NoteHistoryStart tells the user where history begins, if earlier revisions are gone. At
// notice.LevelAlert, the notice is a warning.
func NoteHistoryStart(ctx context.Context, s *session.Session, level notice.Level) error {
	store, err := s.DB.Open(dbconn.ToRead)
	if err != nil {
		return err
	}

	first, stamp, err := store.Beginning(ctx)
	if first > 1 {
		text := fmt.Sprintf("history begins at revision %d (%s); earlier changes are no longer kept",
			first, stamp.Time().Local().Format(time.DateTime))
		if level == notice.LevelAlert {
			s.Warn(text)
		} else {
			s.Tell(notice.Notice{Level: level, Text: text})
		}
	}
	return err
}

// skipUnreadableChanges handles the error that eachWrite has returned for r. If the log can
// continue with the next transaction, it reports the error and returns nil. Otherwise it returns
// the error.
func (w *CommitWriter) skipUnreadableChanges(r record, err error) error {
	if err == nil {
		return nil
	}

	switch {
	case errors.Is(err, engine.ErrReplaced):
		// The changes are not lost, and log -f continues with them in the new database.
		return err
	case errors.Is(err, engine.ErrDamaged):
		w.reportDamage(err)
	case errors.Is(err, engine.ErrHistoryGone), errors.Is(err, engine.ErrUnavailable):
		w.s.Alert(fmt.Sprintf("rev %d: the %s of an import cannot be read", r.Rev, format.Plural(r.Imported, "key")))
	default:
		return err
	}
	return nil
}

// reportUnreadable reports a damaged place of the log, the revisions that it has destroyed, and the
// keys that its first transaction probably changed.
func (w *CommitWriter) reportUnreadable(r record) {
	damage := &engine.CorruptError{File: r.File, Offset: r.Offset, Rev: r.Rev, Reason: r.Bad}
	if w.writesRows() || w.request.Follow {
		w.reportDamage(damage)
	} else if w.firstDamage == nil {
		w.firstDamage = damage // A note would only repeat the text below.
	}

	extent := DamageExtent(r.Rev, r.LastRev, r.Length == 0)
	if w.writesRows() {
		if extent != "" {
			w.s.Note(extent)
		}
		return
	}

	text := fmt.Sprintf("rev %d cannot be read: %s at byte %d: %s", r.Rev, r.File, r.Offset, r.Bad)
	if w.request.Oneline {
		text = cutToWidth(text, w.output.Width)
	}
	fmt.Fprintln(w.s.Data, terminal.Paint(&w.output, terminal.Red, text))
	if extent != "" {
		fmt.Fprintln(w.s.Data, "  "+terminal.Paint(&w.output, terminal.Red, extent))
	}
	if w.request.Oneline {
		return
	}
	// These writes were decoded from damaged bytes and may be wrong, hence the question mark.
	for i := range r.Writes {
		fmt.Fprintln(w.s.Data, w.changeLine(&r.Writes[i])+"?")
	}
}

// DamageExtent says which revisions the log has lost in one place. last is 0 if that is unknown.
// isMissing means that no file has these revisions, as opposed to damaged bytes. The result is
// empty if there is nothing to add to a report that revision first is damaged.
func DamageExtent(first, last engine.Rev, isMissing bool) string {
	revisions := engine.Gap{First: first, Last: last}
	switch {
	case last == 0:
		return ""
	case isMissing:
		return fmt.Sprintf("the log of %s is missing", revisions)
	case last > first:
		return fmt.Sprintf("%s cannot be read", revisions)
	}
	return ""
}

// reportDamage keeps the first error about damage for End, and reports later errors as notes. With
// -f, it reports every error at once, because the log may never end.
func (w *CommitWriter) reportDamage(err error) {
	switch {
	case w.request.Follow:
		w.firstDamage = cmp.Or(w.firstDamage, err)
		w.s.Warn(err.Error())
	case w.firstDamage == nil:
		w.firstDamage = err
	default:
		w.s.Note(err.Error())
	}
}
