package past

import (
	"context"
	"fmt"
	"slices"

	"kvsh/engine"
	"kvsh/engine/local"
)

// When repair cannot recover everything in a damaged database, it records a gap: a range of
// revisions about which something was lost (see engine.Gap). The functions here warn a user who
// reads that part of the history. A gap's flags say what is wrong:
//
//	no flag    the log records are lost, which said when, by whom and why each commit was made
//	Inexact    changes may be lost, so the states at these revisions may be wrong
//	OpenEnd    transactions after the gap may be lost (implies Inexact)
//	Unproven   the states came from a snapshot that may have diverged (implies Inexact)
//
// Only a local database has gaps.

// gapsOf returns the gaps that repairs have left in a store's history. It ignores errors, because the caller's own read
// will report them.
func gapsOf(ctx context.Context, store Reader) []engine.Gap {
	db, ok := store.(*local.DB)
	if !ok {
		return nil
	}
	gaps, _ := db.Gaps(ctx)
	return gaps
}

// WarnOfLoss warns if the state at any of the revisions depends on data that a repair lost. It
// prints only the most serious warning: a state that may be wrong, else one that may be out of
// date, else one whose time is unknown.
func WarnOfLoss(ctx context.Context, user Warner, store Reader, revs ...engine.Rev) {
	warning := ""
	for _, gap := range gapsOf(ctx, store) {
		switch i := slices.IndexFunc(revs, gap.Has); {
		case i < 0:
		case gap.OpenEnd:
			warning = "this state may be out of date: " + describeLoss(gap)
		case gap.Inexact:
			user.Warn(fmt.Sprintf("the state at revision %d may be wrong: %s", revs[i], describeLoss(gap)))
			return
		case warning == "":
			warning = fmt.Sprintf("a repair lost the time of revision %d, so it is not certain which keys had expired by then", revs[i])
		}
	}
	if warning != "" {
		user.Warn(warning)
	}
}

// WarnOfLostVersions warns if a repair may have lost versions of any key.
func WarnOfLostVersions(ctx context.Context, user Warner, store Reader) {
	for _, gap := range gapsOf(ctx, store) {
		if gap.Inexact || historyStartsIn(ctx, store, gap) {
			user.Warn("versions may be missing: " + describeLoss(gap))
		}
	}
}

// WarnOfLostRecords warns if a repair may have lost transactions between revisions from and to.
// A repair leaves an empty placeholder record for a transaction whose log record it has lost.
// listsPlaceholders means that the caller shows these, so that they need no warning.
func WarnOfLostRecords(ctx context.Context, user Warner, store Reader, from, to engine.Rev, listsPlaceholders bool) {
	for _, gap := range gapsOf(ctx, store) {
		if hasUnseenLossFrom(ctx, store, gap, from, listsPlaceholders) && gap.First <= to {
			user.Warn("changes may be missing: " + describeLoss(gap))
		}
	}
}

// hasUnseenLossFrom reports whether a gap may have lost transactions at or after revision from, and
// a listing of the log would not reveal that by itself.
func hasUnseenLossFrom(ctx context.Context, store Reader, gap engine.Gap, from engine.Rev, listsPlaceholders bool) bool {
	switch {
	case gap.OpenEnd:
		// The lost transactions came after gap.Last. So they also concern a range that begins
		// directly after the gap.
		return from <= gap.Last+1
	case from > gap.Last:
		return false
	case gap.Unproven:
		return true
	case gap.Inexact:
		// This gap affects only the states. The log records are a matter for a separate gap.
		return false
	}
	// A gap in the log has placeholders, unless it precedes the start of the history.
	return !listsPlaceholders || historyStartsIn(ctx, store, gap)
}

// WarnOfLostImports warns if a repair may have lost changes from the imports with the given revisions. That can happen
// even if their log records are intact, because a large import stores its changes in a table.
func WarnOfLostImports(ctx context.Context, user Warner, store Reader, revs []engine.Rev) {
	if len(revs) == 0 {
		return
	}
	for _, gap := range gapsOf(ctx, store) {
		if gap.Inexact && slices.ContainsFunc(revs, gap.Has) {
			user.Warn("changes may be missing: " + describeLoss(gap))
		}
	}
}

// historyStartsIn reports whether the store's history starts inside gap, as it does when a repair has lost the oldest
// log segments.
func historyStartsIn(ctx context.Context, store Reader, gap engine.Gap) bool {
	first, _, err := store.Beginning(ctx)
	return err == nil && first > 1 && gap.Has(first)
}

// DescribeGaps returns one sentence for each gap that repairs have left in the history of a store.
func DescribeGaps(ctx context.Context, store Reader) (texts []string) {
	for _, gap := range gapsOf(ctx, store) {
		texts = append(texts, describeLoss(gap))
	}
	return texts
}

// describeLoss describes the data that was lost in gap.
func describeLoss(gap engine.Gap) string {
	switch {
	case gap.OpenEnd:
		return fmt.Sprintf("a repair may have lost transactions after %s", gap)
	case gap.Unproven:
		return fmt.Sprintf("a repair rebuilt %s from a snapshot that may be from another history", gap)
	case gap.Inexact:
		return fmt.Sprintf("a repair may have lost changes of %s", gap)
	}
	return fmt.Sprintf("a repair lost the log of %s", gap)
}
