package history

import (
	"context"
	"errors"
	"fmt"

	"kvsh/cmd/internal/changes"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/format"
)

// An undo that counts back from the newest transaction can hit the wrong one, because other people
// and programs write to the same database. This file has the checks that come before the write:
//
//	confirmOtherAuthor  asks at the prompt if a plain undo would revert someone else's write
//	confirmCount        asks at the prompt before undo N, if N is at least 2
//	revert              refuses in strict mode what confirmOtherAuthor asks about
//
// Each check uses a dry run to find out what the undo would do. Another commit may arrive after the
// dry run, so confirmOtherAuthor and revert pin the revision. confirmCount refuses if a transaction
// was committed while it waited for the user.

// isPlain reports whether an undo names nothing, and so reverts whatever was written last.
func isPlain(o *history.UndoOptions) bool {
	return o.Last == 0 && o.Rev == 0 && o.To == nil && o.Key == "" && o.Author == "" && !o.Again && !o.Redo
}

// revert commits the undo. In strict mode, it refuses a plain undo of another author's write. It
// then chooses the revision first, so that it cannot revert a write that arrives after that check.
// o.Report must not be nil.
func revert(ctx context.Context, s *session.Session, store dbconn.Reader, o history.UndoOptions) (
	history.UndoResult, dbconn.WriteResult, error,
) {
	if !s.Settings.Strict || !isPlain(&o) {
		return s.DB.Undo(ctx, o)
	}

	var chosen history.UndoReport
	_, _ = dbconn.DryUndo(ctx, store, history.UndoOptions{Report: &chosen}) // The undo itself reports the error.
	if len(chosen.Revs) != 1 {
		return s.DB.Undo(ctx, o)
	}

	o.Rev = chosen.Revs[0]
	if commit, err := store.Commit(ctx, o.Rev); err == nil && s.IsByAnother(commit) {
		hint := notice.Note(undoOwnWrite+"; to revert that revision anyway", notice.Run("undo", "--rev", fmt.Sprint(o.Rev)))
		// A doubt is a notice that makes strict mode refuse the command; see notice.Notice.IsDoubt.
		s.Tell(otherAuthorWarning(s, commit).AsDoubt(), hint.As(notice.KindHint))
	}
	result, w, err := s.DB.Undo(ctx, o)

	// An undo with Rev set does not report its choice, but the caller's messages need it.
	o.Report.Revs, o.Report.SkippedSync = chosen.Revs, chosen.SkippedSync
	return result, w, err
}

// confirmOtherAuthor asks before a plain undo at the prompt reverts what somebody else has just written. If the user agrees, it
// changes o to name that revision, because more may have been written meanwhile.
func confirmOtherAuthor(ctx context.Context, s *session.Session, store dbconn.Reader, o *history.UndoOptions) (isAccepted bool, _ error) {
	if !isPlain(o) || s.Origin != session.FromShell || s.AskUser == nil || s.Settings.Yes || s.Settings.DryRun {
		return false, nil
	}

	preview := history.UndoOptions{Report: &history.UndoReport{}}
	if _, err := dbconn.DryUndo(ctx, store, preview); err != nil || len(preview.Report.Revs) != 1 {
		return false, nil // the undo itself reports the error
	}
	commit, err := store.Commit(ctx, preview.Report.Revs[0])
	if err != nil || !s.IsByAnother(commit) {
		return false, nil
	}

	o.Rev = commit.Rev
	if err := s.Confirm(fmt.Sprintf("rev %d was written by %s, not by you; undo it", commit.Rev, commit.Author)); err != nil {
		return false, &exit.Error{Err: err, Hint: notice.Hint(undoOwnWrite)}
	}
	return true, nil
}

// confirmCount asks before undo N at the prompt, where N is easily mistaken for the revision in "OK rev N".
func confirmCount(ctx context.Context, s *session.Session, store dbconn.Reader, o *history.UndoOptions) error {
	canAsk := s.IsTyped() && s.AskUser != nil
	needsAnswer := !s.Settings.Yes && !s.Settings.DryRun
	if o.Last < 2 || !canAsk || !needsAnswer {
		return nil
	}

	newest, err := dbconn.NewestRev(ctx, store)
	if err != nil {
		return err
	}
	previewCtx, endProgress := s.WithProgress(ctx, "undo")
	preview, err := dbconn.DryUndo(previewCtx, store, history.UndoOptions{Last: o.Last, Force: o.Force})
	endProgress()
	_, isChanged := errors.AsType[*history.ChangedError](err)
	switch {
	case isChanged, errors.Is(err, engine.ErrNotYet), errors.Is(err, engine.ErrHistoryGone):
		return nil // the undo fails in the same way, and explains why
	case err != nil, preview.Keys == 0:
		return err
	}

	s.Alert(fmt.Sprintf(`%[1]d counts transactions; "undo --rev %[1]d" reverts only revision %[1]d`, o.Last))
	if err := s.Confirm(fmt.Sprintf("undo the last %d transactions and change %s", o.Last, format.HumanPlural(preview.Keys, "key"))); err != nil {
		return err
	}

	// A commit during the prompt would shift the N transactions. Hidden commits, which write only
	// metadata, do not count.
	current, err := dbconn.NewestRev(ctx, store)
	if err != nil {
		return err
	}
	current = changes.LastVisibleRev(ctx, s, newest+1, current)
	if current != newest {
		return exit.Refusedf("rev %d was written in the meantime; nothing was undone", current).WithHint("see the last transactions", "log")
	}
	return nil
}
