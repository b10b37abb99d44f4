package importexport

import (
	"context"
	"fmt"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/importer"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/engine"

	"github.com/spf13/cobra"
)

// With --on-conflict merge, an import sets only the fields that the input has, and keeps the other
// fields of each stored record. Package importer does the merging. This file decides when a merge
// is allowed, and when a plain import should have been one. For example, importing the CSV row
// {"age":"37"} over {"name":"Ada","age":36} drops the name and turns the age into text. A file that
// would drop a field is refused. A pipe cannot be read again, so it only gets a tip, as does a
// change of type.

// checkMerge returns an error if another flag rules out --on-conflict merge.
func (o *importOptions) checkMerge() error {
	refuse := func(flag, hint string) error {
		return exit.Usagef("--on-conflict merge cannot be used with %s", flag).WithHint(hint)
	}
	switch {
	case o.Secret:
		return refuse("--secret", "a secret has no fields, and is replaced as a whole")
	case o.Batch != 0:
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

// guardsFields reports whether the import must fail if a row lacks a field of the record that it
// replaces. --delete and --on-conflict say what the user wants to happen to the stored records.
func (l *fileLoader) guardsFields() bool {
	hasChosen := l.o.Delete || l.c.Flags().Changed("on-conflict")
	return l.o.IsFile && l.records.HasCells() && !hasChosen && !l.o.guardsNumbers
}

// checkKeepsFields is the engine.ReplaceCheck for guardsFields.
func (l *fileLoader) checkKeepsFields(old, _ []byte) error {
	return l.input.CheckKeepsFields(old, l.o.checkMerge() == nil)
}

// checkFieldsInTx yields the writes unchanged, and applies checkKeepsFields to the values that they
// replace. A load in an open transaction needs that, because it runs no engine.ReplaceCheck. The
// load reads the same keys, so the check adds no conflicts.
func (l *fileLoader) checkFieldsInTx(writes dbconn.Writes) dbconn.Writes {
	return func(yield func(engine.Write, error) bool) {
		tx := l.s.DB.Tx().WithContext(l.c.Context())
		for w, err := range writes {
			if err == nil {
				// If the key cannot be read, the load reports why.
				old, _ := tx.In(w.Family).Get(strings.Clone(w.Key))
				if refusal := l.checkKeepsFields(old.Value, w.Value); refusal != nil {
					err = fmt.Errorf("key %s: %w", quote.Word(w.Key), refusal)
				}
			}
			if !yield(w, err) || err != nil {
				return
			}
		}
	}
}

// withExtraCheck returns a context in which a load runs check after the engine.ReplaceCheck that ctx
// already has.
func withExtraCheck(ctx context.Context, check engine.ReplaceCheck) context.Context {
	earlier := engine.ReplaceCheckOf(ctx)
	return engine.WithReplaceCheck(ctx, func(old, replacement []byte) error {
		if earlier != nil {
			if err := earlier(old, replacement); err != nil {
				return err
			}
		}
		return check(old, replacement)
	})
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

// watch is an engine.ReplaceCheck that refuses nothing.
func (l *lossWatcher) watch(old, row []byte) error {
	if !l.hasLoss && l.checkedBytes < maxWatchedBytes {
		l.checkedBytes += len(old) + len(row)
		l.hasLoss = importer.LosesFields(old, row)
	}
	return nil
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
