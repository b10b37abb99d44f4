package programs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/edits"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/show/changes"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/history"
	"kvsh/engine/setting"
	"kvsh/format"
	"kvsh/format/secret"
)

// This is the second half of the command try. The user's program, CMD, has run on a private copy of
// the database (see trial), and its changes are the differences between the copy's initial and
// final states. The changes are computed again for each pass over them:
//
//	showChanges  lists them, so that the user can approve them
//	applyAll     makes them in the real database, in one transaction
//	savePatch    after a conflict, saves the other changes to a file
//
// A change conflicts if the key in the real database is no longer in the state from which CMD
// started; see edits.Apply. So does a key that CMD has read by name, if its value or expiry has
// changed; see staleReads. After a conflict, nothing is applied.

// A changeWalk calls a function for each change that CMD has made, with its column family.
type changeWalk func(func(family string, d history.Difference) error) error

// changesBetween returns a walk over the differences between two states, in all column families. A
// key that has merely expired does not count as a change.
func changesBetween(ctx context.Context, before, after engine.Tx) changeWalk {
	return func(visit func(string, history.Difference) error) error {
		visitUnlessExpired := func(family string, d history.Difference) error {
			if d.New == nil && !d.Old.Live(after.Now()) {
				return nil
			}
			return visit(family, d)
		}
		return changes.EachDiff(ctx, "", before, after, engine.Range{}, visitUnlessExpired)
	}
}

// review shows how two states of the copy differ, and changes the real database in the same way if
// the user agrees.
func (t *trial) review(ctx context.Context, before, after engine.Tx) error {
	s := t.s
	lastCommit, _ := t.copy.Commit(ctx, after.Rev()) // It is needed only for a note.
	each := changesBetween(ctx, before, after)

	shown, err := showChanges(s, each, changes.Interval{From: before, To: after})
	if err != nil {
		return err
	}
	if err := t.checkSettings(ctx); err != nil {
		return err
	}
	if shown.count == 0 {
		s.Note("nothing changed")
		noteDirectWrites(ctx, s, before.Rev())
		return nil
	}

	if shown.outside != "" {
		return exit.Refusedf("CMD has changed %s outside the selected column family, so nothing was applied", shown.outside).
			WithHint("CMD does not inherit the column family; give --cf to the kvsh commands in CMD, or run .set cf '' before try")
	}
	if s.IsByAnother(lastCommit) && !s.Settings.DryRun {
		s.Note("the changes will be logged as yours, not as " + lastCommit.Author + "'s; " +
			"to name their author, set KVSH_AUTHOR for try itself")
	}
	restore := warnIfRestored(s, t.restore)
	if err := s.Confirm("apply " + format.Plural(shown.count, "change")); err != nil {
		return err
	}

	// The real database may have been replaced or removed meanwhile. A write would create it again.
	if _, err := s.DB.OpenCurrent(ctx); err != nil {
		return err
	}

	// If CMD has run import --delete on a new database, the copy may now keep its history for
	// longer (see dbconn.Archive). The real database then needs that setting too.
	if dbconn.HasFeedArchive(t.copyPath) {
		if err := s.DB.StartArchive(ctx, dbconn.FeedArchive); err != nil {
			return err
		}
	}

	var conflicts map[dbconn.QueuedKey]bool
	var stale []dbconn.QueuedKey
	err = s.Change(session.WithoutPreview(ctx), func(tx engine.Tx) (err error) {
		stale, err = staleReads(tx, before, t.reads)
		if err != nil {
			return err
		}
		conflicts, err = applyAll(tx, markingIncrements(tx, before, after, each), stale)
		return err
	})
	// Check for a restore again, because the user may have taken a long time to answer.
	warnIfRestored(s, restore)

	// Any of the changes may have been computed from a key that CMD has only read, so none is saved.
	hasStaleInput := slices.ContainsFunc(stale, func(k dbconn.QueuedKey) bool { return !conflicts[k] })
	if errors.Is(err, edits.ErrChanged) && hasStaleInput {
		return &exit.Error{Err: err, Hint: notice.Hint("nothing was applied; run the command again")}
	}
	isPartialConflict := errors.Is(err, edits.ErrChanged) && int64(len(conflicts)) != shown.count
	if isPartialConflict && wantsPatch(s) {
		return withSavedPatch(err, each, conflicts)
	}
	return err
}

// checkSettings returns an error if CMD has changed a setting of the copy, which would be lost.
func (t *trial) checkSettings(ctx context.Context) error {
	if t.copy.Replaced() {
		return nil // CMD has restored a backup, whose settings it has not asked for.
	}
	settings, err := t.copy.Settings(ctx)
	if err != nil {
		return err
	}

	for _, changed := range settings {
		if slices.ContainsFunc(t.settings, changed.HasEffectOf) {
			continue
		}
		// review applies this one setting to the real database.
		startsArchive := changed.Name == setting.Keep && dbconn.HasFeedArchive(t.copyPath) && t.s.DB.AcceptsArchive(ctx)
		if !startsArchive {
			return exit.Refusedf("CMD has changed the setting %s, which try cannot apply; nothing was written", changed.Name).
				WithHint("change the setting first, and then run try again", "config", changed.Name, changed.Value)
		}
	}
	return nil
}

// A changeSummary describes the changes that showChanges has listed.
type changeSummary struct {
	count   int64
	outside string // names the first changed key outside the session's column family, if it has one
}

// showChanges lists the changes that CMD has made during run. It prints them as notices, because
// stdout belongs to CMD. Unlike the preview of a dry run, it lists every change, since CMD may not
// make the same ones again.
func showChanges(s *session.Session, each changeWalk, run changes.Interval) (changeSummary, error) {
	options := s.Options()
	var summary changeSummary
	err := each(func(family string, d history.Difference) error {
		d, err := run.WithoutExpiry(family, d)
		if err != nil {
			return err
		}
		summary.count++
		isOutside := s.Settings.Family != "" && family != s.Settings.Family
		if isOutside && summary.outside == "" {
			summary.outside = nameOf(dbconn.QueuedKey{Family: family, Key: d.Key})
		}

		describe := changes.ChangeText
		if d.New != nil && !secret.Is(d.New.Value) {
			// The user has to approve this value, even if it replaces a secret.
			describe = changes.UnhiddenChangeText
		}
		s.Tell(notice.Notice{Text: describe(&options, family, d), Styled: true})
		return nil
	})
	return summary, err
}

// noteDirectWrites is called if CMD has not changed the copy, which was made at the revision since.
// If the real database has changed, it tells the user that CMD may have bypassed the copy.
func noteDirectWrites(ctx context.Context, s *session.Session, since engine.Rev) {
	_ = s.DB.View(ctx, func(now engine.Tx) error {
		if now.Rev() != since {
			s.Note("the real database has changed meanwhile; " +
				"a program that loses " + session.TryVariable + " from its environment writes to it directly")
		}
		return nil
	})
}

// warnIfRestored warns if there has been another restore since earlier. It returns the latest
// restore.
func warnIfRestored(s *session.Session, earlier manifest.Restore) manifest.Restore {
	latest := s.LastRestore()
	if latest.IsNewSince(earlier) {
		s.Warn("the database was restored in the meantime; " +
			"CMD computed these changes from the data before the restore")
	}
	return latest
}

// staleReads returns the keys among reads whose value or expiry in tx is not the one in before.
func staleReads(tx, before engine.Tx, reads []dbconn.QueuedKey) (stale []dbconn.QueuedKey, _ error) {
	for _, k := range reads {
		old, oldErr := dbconn.EntryOrNil(before.In(k.Family), k.Key)
		current, err := dbconn.EntryOrNil(tx.In(k.Family), k.Key)
		if err := errors.Join(oldErr, err); err != nil {
			return nil, fmt.Errorf("%s: %w", quote.Word(k.Key), err)
		}
		if dbconn.SameEntry(old, current) {
			continue
		}

		isExpired, err := hasOnlyExpired(tx, k.Family, history.Difference{Key: k.Key, Old: old})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", quote.Word(k.Key), err)
		}
		if !isExpired {
			stale = append(stale, k)
		}
	}
	return stale, nil
}

// markingIncrements returns a walk like each, which also marks in tx the keys that CMD has
// incremented between two states of the copy. Otherwise a sync would take them for plain writes.
func markingIncrements(tx, before, after engine.Tx, each changeWalk) changeWalk {
	return func(visit func(string, history.Difference) error) error {
		return each(func(family string, d history.Difference) error {
			if d.New != nil {
				if err := copyIncrementMark(tx, before, after, family, d); err != nil {
					return err
				}
			}
			return visit(family, d)
		})
	}
}

// copyIncrementMark does to the mark of a key in tx what CMD has done to it in the copy.
func copyIncrementMark(tx, before, after engine.Tx, family string, d history.Difference) error {
	markKey := history.IncrementKey(family, d.Key)
	mark, err := history.LastVersion(after, history.IncrementFamily, markKey)
	if err != nil || mark.Rev <= before.Rev() {
		return err
	}
	oldMark, err := history.LastVersion(before, history.IncrementFamily, markKey)
	if err != nil {
		return err
	}
	if history.IncrementIn(&mark) != history.IncrementIn(&oldMark) {
		return history.MarkIncrement(tx, family, d.Key, d.New.Expires)
	}

	err = history.RetimeIncrement(tx, family, d.Key, d.New.Expires)
	if errors.Is(err, engine.ErrNotFound) {
		return nil // The key has been deleted meanwhile, which applyAll reports.
	}
	return err
}

// applyAll makes the changes in tx. If other processes have changed some of the keys, it returns
// those keys. If there are such keys or stale reads, it returns an edits.ErrChanged that names all
// of them, and the caller must discard tx.
func applyAll(tx engine.Tx, each changeWalk, stale []dbconn.QueuedKey) (conflicts map[dbconn.QueuedKey]bool, err error) {
	conflicts = map[dbconn.QueuedKey]bool{}
	var names []string
	err = each(func(family string, d history.Difference) error {
		isExpired, err := hasOnlyExpired(tx, family, d)
		if err != nil {
			return fmt.Errorf("%s: %w", quote.Word(d.Key), err)
		}
		if isExpired {
			// An expiry is not a conflict, so expect the key to be absent.
			d.Old = nil
		}

		err = edits.Apply(tx.In(family), d)
		switch {
		case errors.Is(err, edits.ErrChanged):
			k := dbconn.QueuedKey{Family: family, Key: d.Key}
			conflicts[k] = true
			names = append(names, nameOf(k))
		case err != nil:
			return fmt.Errorf("%s: %w", quote.Word(d.Key), err)
		}
		return nil
	})
	if err != nil {
		return conflicts, err
	}

	for _, k := range stale {
		if !conflicts[k] {
			names = append(names, nameOf(k)+" (read by CMD)")
		}
	}
	if len(names) > 0 {
		return conflicts, fmt.Errorf("%s: %w", strings.Join(names, ", "), edits.ErrChanged)
	}
	return conflicts, nil
}

func nameOf(k dbconn.QueuedKey) string {
	if k.Family == "" {
		return quote.Word(k.Key)
	}
	return quote.Word(k.Key) + " of " + k.Family
}

// hasOnlyExpired reports whether the old entry of d has expired, and nobody has written or deleted
// the key since the copy was made.
func hasOnlyExpired(tx engine.Tx, family string, d history.Difference) (bool, error) {
	if d.Old == nil || d.Old.Live(tx.Now()) {
		return false, nil
	}
	last, err := history.LastVersion(tx, family, d.Key)
	return last.Rev == d.Old.Rev && last.Same(d.Old), err
}

// wantsPatch reports whether the other changes are to be saved after a conflict. A quiet script
// gets no patch, because it would pile up files if it retries.
func wantsPatch(s *session.Session) bool {
	isInteractive := s.ErrTerminal || s.AskUser != nil
	isQuietScript := s.Settings.Quiet && !isInteractive
	return !s.Settings.DryRun && !isQuietScript
}

// withSavedPatch saves the changes that do not conflict, and returns conflictErr with the command
// that imports them.
func withSavedPatch(conflictErr error, each changeWalk, conflicts map[dbconn.QueuedKey]bool) error {
	patch, err := savePatch(each, conflicts)
	if err != nil {
		return fmt.Errorf("%w; cannot save the changes: %v", conflictErr, err)
	}
	const text = "the other changes are saved as a patch; " +
		"check that they make sense alone, and delete the file afterward; " +
		"importing it overwrites any later changes to its keys"
	return &exit.Error{Err: conflictErr, Hint: notice.Hint(text, "import", patch)}
}

// savePatch writes the changes that do not conflict to a temporary file and returns its path,
// because CMD may be too costly to run again.
func savePatch(each changeWalk, conflicts map[dbconn.QueuedKey]bool) (string, error) {
	f, err := os.CreateTemp("", "kvsh-try-*.patch")
	if err != nil {
		return "", err
	}
	write, end, err := changes.DiffPatch(f)
	if err != nil {
		return f.Name(), errors.Join(err, f.Close())
	}

	err = each(func(family string, d history.Difference) error {
		if conflicts[dbconn.QueuedKey{Family: family, Key: d.Key}] {
			return nil
		}
		return write(family, d)
	})
	return f.Name(), errors.Join(err, end(), f.Close())
}
