package importexport

import (
	"context"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/importer"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"

	"github.com/spf13/cobra"
)

// With --on-conflict merge, an import sets only the fields that the input has, and keeps the other
// fields of each stored record. Package importer does the merging. This file decides when a merge
// is allowed, and suggests one after a plain import that has lost data. For example, importing the
// CSV row {"age":"37"} over {"name":"Ada","age":36} drops the name and turns the age into text.

// checkMerge returns an error if another flag rules out --on-conflict merge.
func (o *importOptions) checkMerge() error {
	refuse := func(flag, hint string) error {
		return exit.Usagef("--on-conflict merge cannot be used with %s", flag).WithHint(hint)
	}
	switch {
	case o.Secret:
		return refuse("--secret", "a secret has no fields, and is replaced as a whole")
	case o.batch != 0:
		return refuse("--batch", "split the file, and merge each part")
	case o.Delete:
		return refuse("--delete", "a merge keeps everything that the input lacks")
	case o.Number:
		return refuse("--number", "a moved row would change another record; export and import with --key")
	}
	return nil
}

// couldMerge reports whether a merge is worth suggesting: the other flags allow one, and the user
// has neither chosen a rule with --on-conflict nor dropped fields on purpose with --omit.
func (o *importOptions) couldMerge(c *cobra.Command) bool {
	hasChosen := c.Flags().Changed("on-conflict") || len(o.Omit) > 0
	return !hasChosen && o.checkMerge() == nil
}

// A lossWatcher compares the rows of a table with the records that they replace. It notices if a
// row drops a field of the record, or turns a field into text.
type lossWatcher struct {
	checkedBytes int
	hasLoss      bool
}

// maxWatchedBytes limits how many bytes of old and new values a lossWatcher compares, so that the
// tip does not slow down a large import.
const maxWatchedBytes = 1 << 20

// watch returns a context in which a load shows the watcher each value that it replaces. Any
// engine.ReplaceCheck that ctx already has still runs, and still decides whether the load may go
// on.
func (l *lossWatcher) watch(ctx context.Context) context.Context {
	guard := engine.ReplaceCheckOf(ctx)
	return engine.WithReplaceCheck(ctx, func(old, row []byte) error {
		if !l.hasLoss && l.checkedBytes < maxWatchedBytes {
			l.checkedBytes += len(old) + len(row)
			l.hasLoss = importer.LosesFields(old, row)
		}
		if guard == nil {
			return nil
		}
		return guard(old, row)
	})
}

// tell suggests a merge if the watcher has seen a loss. w is the outcome of the import, which
// decides whether and how the user must revert it first.
func (l *lossWatcher) tell(s *session.Session, w dbconn.WriteResult) {
	if !l.hasLoss {
		return
	}
	advice := "import with --on-conflict merge"
	switch {
	case w.Dry:
	case s.DB.InTx():
		advice = "roll back, and " + advice
	default:
		advice = "undo, and " + advice
	}
	s.Tell(notice.Tip("rows replace whole records; to keep their types and other fields, " + advice))
}
