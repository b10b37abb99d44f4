package recovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/progress"
	"kvsh/engine/repair"
	"kvsh/engine/syncer"
	"kvsh/format"
)

// The command sync merges two copies of a database, and the last write of each key wins. A restore
// brings back old values, so the next sync would simply undo it. To prevent that, restore --replace
// marks each key that it changes or deletes as newly written:
//
//	1. Copies A and B have x=2.
//	2. A is replaced by a backup with x=1, and x is marked as newly written.
//	3. The next sync sends x=1 to B. Without the mark, it would send x=2 to A.
//
// Nothing is marked if the old database was never synced. Nor is anything marked if its current
// data is damaged, because the user then wants the newer values of the other copies back.

const syncedRestoreNote = "other copies sync with this database: each key that the restore changes or deletes counts as a new write, which they will receive"

const damagedRestoreWarning = "the old database is damaged or unreadable, so the restore does not count as a write; " +
	"if other copies sync with it, their newer values will come back"

// A syncMarker marks the keys that one restore --replace changes, and remembers the outcome for
// report.
type syncMarker struct {
	s    *session.Session
	path string // the path of the old database

	restore   syncer.Restore // carries the comparison from one call of amend to the next
	isSynced  bool           // the old database was synced with other copies
	isDamaged bool           // the old database is damaged or unreadable, and may have been synced
	marked    int            // the number of marked keys
}

// amend implements backup.Options.Amend. The restore calls it several times before the swap,
// because the old database takes writes until the last call. draft returns the path of the restored
// database. If amend returns engine.ErrDamaged, the restore goes on without any marks.
func (m *syncMarker) amend(ctx context.Context, draft func() (string, error)) error {
	err := m.mark(ctx, draft)
	m.isDamaged = errors.Is(err, engine.ErrDamaged)
	return err
}

// mark compares the restored database with the old one, and marks the keys that differ.
func (m *syncMarker) mark(ctx context.Context, draft func() (string, error)) error {
	old, err := local.Open(m.path, local.Options{ReadOnly: true})
	if err != nil {
		// Count any failure as damage, so that it does not prevent the restore.
		return errors.Join(engine.ErrDamaged, err)
	}
	defer old.Close()

	// Once the database is known to be synced, later calls skip the check, which reads all of it.
	if !m.isSynced {
		if m.isSynced, err = checkSynced(ctx, old, m.path); err != nil || !m.isSynced {
			return err
		}
		m.s.Note(syncedRestoreNote)
	}

	progress.Begin(ctx, progress.Progress{Doing: "compare"})
	path, err := draft()
	if err != nil {
		return err
	}
	restored, err := local.Open(path, local.Options{MustExist: true})
	if err != nil {
		return err
	}
	if m.marked, err = m.restore.Mark(ctx, restored, old); err == nil {
		err = restored.Flush(ctx)
	}
	return errors.Join(err, restored.Close())
}

// checkSynced reports whether old, the database at path, was ever synced. If so, it also checks the
// files, and returns engine.ErrDamaged unless the current state is intact. The comparison in mark
// could miss the damage, because it does not read every block.
func checkSynced(ctx context.Context, old *local.DB, path string) (bool, error) {
	if is, err := isSynced(ctx, old); err != nil || !is {
		return is, damagedIfUnreadable(err)
	}
	report, err := repair.Check(ctx, nil, path, false)
	if slices.ContainsFunc(report.Faults, mayAffectCurrentState) {
		err = errors.Join(err, report.Err())
	}
	return true, damagedIfUnreadable(err)
}

// mayAffectCurrentState reports whether a fault is neither in old history nor in a write that was never acknowledged.
func mayAffectCurrentState(f repair.Fault) bool {
	return !f.OnlyHistory && f.Acknowledged != repair.AcknowledgedNo
}

// damagedIfUnreadable adds engine.ErrDamaged to an error that says that a file cannot be read. Like
// damage, an unreadable old database must not prevent a restore.
func damagedIfUnreadable(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EIO) || errors.Is(err, syscall.ENODEV) {
		return errors.Join(engine.ErrDamaged, err)
	}
	return err
}

// noteIfSynced says in a dry run whether replacing the database at path would reach other copies.
func noteIfSynced(ctx context.Context, s *session.Session, path string) {
	if !dbpath.IsDatabase(path) {
		return
	}
	db, err := local.Open(path, local.Options{ReadOnly: true})
	if err != nil {
		s.Warn(damagedRestoreWarning)
		return
	}
	defer db.Close()

	switch is, err := checkSynced(ctx, db, path); {
	case errors.Is(err, engine.ErrDamaged):
		s.Warn(damagedRestoreWarning)
	case is:
		s.Note(syncedRestoreNote)
	}
}

// isSynced reports whether a database was ever synced. If damage hides the answer, it goes by
// whether the database lists any sync partners.
func isSynced(ctx context.Context, db *local.DB) (bool, error) {
	is, err := syncer.IsSynced(ctx, db)
	if errors.Is(err, engine.ErrDamaged) {
		partners, err := db.Partners(ctx)
		return len(partners) > 0, err
	}
	return is, err
}

// report says what the next sync will do with the restored database.
func (m *syncMarker) report() {
	switch {
	case m.isDamaged:
		m.s.Warn(damagedRestoreWarning)
	case m.isSynced:
		text := "marked as newly written: " + format.Plural(int64(m.marked), "key")
		if n := m.restore.Deleted(); n > 0 {
			text += fmt.Sprintf(", including %d that sync will delete from every copy that has them", n)
		}
		m.s.AlertIf(m.restore.Deleted() > 0, text)
	}
}
