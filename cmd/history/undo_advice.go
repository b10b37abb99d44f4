package history

import (
	"context"
	"fmt"
	"slices"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/show/changes"
	"kvsh/cmd/internal/traces"
	"kvsh/engine"
	"kvsh/engine/history"
)

// An undo may revert something other than the user meant: a count instead of a key, half of a
// rename, or a transaction that a worker has just committed. This file recognizes such cases
// afterwards, and says how to put them right. Its notices are only advice, so it ignores errors.

// noteNumericKey tells a person if the number of transactions that were undone is also the name of
// a key, even a deleted one.
func noteNumericKey(ctx context.Context, s *session.Session, number string) {
	if !s.OutTerminal && !s.ErrTerminal {
		return
	}
	var last engine.Entry
	err := s.DB.View(ctx, func(tx engine.Tx) (err error) {
		last, err = history.LastVersion(tx, s.Settings.Family, number)
		return err
	})
	if err != nil || last.Rev == 0 {
		return
	}
	commands := []notice.Command{notice.Run(s.InFamily("redo")...), notice.Run(s.UndoKey(number)...)}
	// A dry run has written nothing, so there is nothing to redo.
	if s.Settings.DryRun {
		commands = commands[1:]
	}
	s.Tell(notice.Note(number+" counts transactions here, but it is also a key; to revert only that key", commands...))
}

// noteOldName tells the user how to get a value back, if undo KEY has reverted only the second half
// of a rename in revision rev. key is empty for any other undo.
func noteOldName(ctx context.Context, s *session.Session, store dbconn.Reader, key string, rev engine.Rev) {
	// -q would hide the note, and the search reads a whole commit.
	if key == "" || s.Settings.Quiet {
		return
	}

	var oldName string
	var found bool
	_ = store.View(ctx, func(tx engine.Tx) error {
		if past, ok := tx.(history.Tx); ok {
			search := &changes.RenameSearch{Store: store, Past: past, Family: s.Settings.Family}
			oldName, found = restorableSource(ctx, search, key, rev)
		}
		return nil
	})
	if found {
		text := fmt.Sprintf("rev %d moved the value from %s, which is still deleted; to get it back", rev, quote.Word(oldName))
		s.Tell(notice.Hint(text, s.UndoKey(oldName)...))
	}
}

// restorableSource returns the key that revision rev has renamed to target. It finds none if that
// key was written again later, because undo KEY would revert the later write instead.
func restorableSource(ctx context.Context, r *changes.RenameSearch, target string, rev engine.Rev) (source string, found bool) {
	// The first commit after rev-1 is rev itself.
	for commit, err := range r.Store.Watch(ctx, rev-1) {
		if err == nil {
			source, _ = r.LikelySource(commit, target)
		}
		break
	}
	if source == "" {
		return "", false
	}
	last, err := history.LastVersion(r.Past, r.Family, source)
	return source, err == nil && last.Rev == rev
}

// noteRequeuedJob tells the user if one of the reverted revisions is the commit with which a worker
// took a job off its queue. The worker may have committed just after the write that the user meant.
func noteRequeuedJob(ctx context.Context, s *session.Session, store dbconn.Reader, revs []engine.Rev) {
	state := "is"
	if s.Settings.DryRun {
		state = "would be"
	}
	for _, rev := range revs {
		if commit, err := store.Commit(ctx, rev); err == nil && traces.IsJobResult(commit) {
			s.Note(fmt.Sprintf("a worker wrote rev %d, so its job %s back in the queue; %s", rev, state, undoOwnWrite))
			return
		}
	}
}

// warnOfSkippedSync warns if undo has passed over a sync, which may be what the user wanted to
// revert. rev is the revision of that sync, or 0 if there is none. If hasWritten is set, the undo
// has reverted something else, so the advice begins with redo.
func warnOfSkippedSync(s *session.Session, rev engine.Rev, hasWritten bool) {
	if rev == 0 {
		return
	}
	commands := []notice.Command{notice.Run(s.InFamily("undo", "--rev", fmt.Sprint(rev))...)}
	if hasWritten {
		commands = slices.Insert(commands, 0, notice.Run(s.InFamily("redo")...))
	}
	s.Warn(fmt.Sprintf("undo passes over rev %d, which came from a sync", rev))
	s.Tell(notice.Note("to revert the sync instead", commands...))
}
