package history

import (
	"context"
	"errors"
	"fmt"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/format"
)

// confirmOtherAuthor asks before a plain undo at the prompt reverts what somebody else has just written. If the user agrees, it
// changes o to name that revision, because more may have been written meanwhile.
func confirmOtherAuthor(ctx context.Context, s *session.Session, store dbconn.Reader, o *history.UndoOptions) (isAccepted bool, _ error) {
	isPlain := o.Last == 0 && o.Rev == 0 && o.To == nil && o.Key == "" && o.Author == "" && !o.Again && !o.Redo
	if !isPlain || s.Origin != session.FromShell || s.AskUser == nil || s.Settings.Yes || s.Settings.DryRun {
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

	current, err := dbconn.NewestRev(ctx, store)
	if err == nil && current != newest {
		return exit.Refusedf("rev %d was written in the meantime; nothing was undone", current).WithHint("see the last transactions", "log")
	}
	return err
}
