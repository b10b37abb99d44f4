package history

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/show/changes"
	"kvsh/engine"
	"kvsh/engine/repair"
)

// A range given to undo --rev may hold more or fewer writes than the user thinks. It may include
// the good writes of other authors, or miss a transaction that log prints with the same second as
// one of its ends. This file notes the first case, and refuses the second. The range is r.Rev to
// r.Through, both inclusive, and a write is "selected" if it passes --author and the flags that
// limit the keys.

// noteSeveralAuthors names the authors of the selected writes in a range, if there are several. The
// writes of all but one may be good, and they cause no conflict because they are inside the range.
func noteSeveralAuthors(ctx context.Context, s *session.Session, r *undoRequest) {
	if r.Through <= r.Rev || r.Author != "" || s.Settings.Quiet { // -q would hide the note
		return
	}
	// The authors that were found before an error are enough for a note.
	if names, _ := r.authorsBetween(ctx, s, r.Rev, r.Through); len(names) > 1 {
		s.Note("the range has writes by " + session.JoinFirst(names, int64(len(names))) + "; --author reverts only one author's")
	}
}

// checkSplitTimes returns an error if a range leaves out selected writes that log prints with the
// very time of its start or its end. A time is an instant, so a range up to 08:00:05 excludes
// 08:00:05.2, which log also prints as 08:00:05. If the range is empty, r.Rev and r.Through are 0.
func checkSplitTimes(ctx context.Context, s *session.Session, r *undoRequest) error {
	if !slices.ContainsFunc(strings.Split(r.span, ".."), hasSeconds) {
		return nil
	}

	// Resolve the range again with both ends widened to whole seconds, and look at what that adds.
	whole, err := spanQuery{text: r.span, isExact: true, coversPrintedTimes: true}.resolve(ctx, s)
	if err != nil {
		// If the wider range is merely outside the history, the exact one can still be reverted.
		s.DB.FailCheck(err)
		return nil
	}

	hasWrites := func(from, to engine.Rev) bool {
		authors, err := r.authorsBetween(ctx, s, from, to)
		s.DB.FailCheck(err)
		return len(authors) > 0
	}
	lacksStart := whole.From < r.Rev && hasWrites(whole.From, r.Rev-1)
	lacksEnd := whole.To > r.Through && hasWrites(max(whole.From, r.Through+1), whole.To)
	if !lacksStart && !lacksEnd {
		return nil
	}

	exact := *r
	exact.DryRun = s.Settings.DryRun
	wider := exact
	wider.Rev, wider.Through = whole.From, changes.LastVisibleRev(ctx, s, whole.From, cmp.Or(whole.To, r.Through))
	commands := []notice.Command{wider.command(s, r.conflictFlags()...)}
	if exact.Rev != 0 {
		commands = append(commands, exact.command(s, r.conflictFlags()...).WithLabel(notice.Indent+"or to leave them out"))
	}
	refusal := exit.Refusedf("the range leaves out transactions that log shows with the same times")
	refusal.Hint = notice.Note("to include them", commands...)
	return refusal
}

// authorsBetween returns the quoted and sorted names of the authors who have made selected writes
// between two revisions, both inclusive. The log does not list the keys of a large transaction,
// such as an import, so each of these counts as having selected keys.
func (r *undoRequest) authorsBetween(ctx context.Context, s *session.Session, from, to engine.Rev) ([]string, error) {
	isSelected := func(w engine.Write) bool {
		return r.Selects == nil || (w.Family == s.Settings.Family && r.Selects(w.Key))
	}
	authors := make(map[string]bool)

	err := changes.EachVisibleCommit(ctx, s, from, to, func(t *repair.Record) error {
		hasAuthor := r.Author == "" || t.Author == r.Author
		hasKeys := t.Imported > 0 || slices.ContainsFunc(t.Writes, isSelected)
		if hasAuthor && hasKeys {
			authors[quote.Word(t.Author)] = true
		}
		return nil
	})
	return slices.Sorted(maps.Keys(authors)), err
}
