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

// couldMerge reports whether the import would work as a merge, and the user has not chosen to replace or drop fields.
func (o *importOptions) couldMerge(c *cobra.Command) bool {
	hasChosen := c.Flags().Changed("on-conflict") || len(o.Omit) > 0
	return !hasChosen && o.checkMerge() == nil
}

// A lossWatcher finds out whether the rows of a table drop fields of the records that they replace, or turn them into text.
type lossWatcher struct {
	checkedBytes int
	hasLoss      bool
}

// maxWatchedBytes limits the replaced values that a lossWatcher looks at, so that a tip does not slow down a large import.
const maxWatchedBytes = 1 << 20

// watch returns a context in which a load shows the watcher the values that it replaces.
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

// tell gives a tip if something was lost.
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
