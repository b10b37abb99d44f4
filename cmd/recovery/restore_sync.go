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

const syncedRestoreNote = "other copies sync with this database: each key that the restore changes or deletes counts as a new write, which they will receive"

const damagedRestoreWarning = "the old database is damaged or unreadable, so the restore does not count as a write; " +
	"if other copies sync with it, their newer values will come back"

// A syncMarker marks the keys that restore --replace changes as newly written, so that the next sync spreads the restore instead of
// undoing it. It marks nothing if current data is damaged, because then the user wants the newer values of the other copies.
type syncMarker struct {
	s    *session.Session
	path string // of the old database

	restore   syncer.Restore
	isSynced  bool
	isDamaged bool // and it may be synced
	marked    int  // keys
}

// amend is a backup.Options.Amend.
func (m *syncMarker) amend(ctx context.Context, draft func() (string, error)) error {
	err := m.mark(ctx, draft)
	m.isDamaged = errors.Is(err, engine.ErrDamaged)
	return err
}

func (m *syncMarker) mark(ctx context.Context, draft func() (string, error)) error {
	old, err := local.Open(m.path, local.Options{ReadOnly: true})
	if err != nil {
		return errors.Join(engine.ErrDamaged, err)
	}
	defer old.Close()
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

// checkSynced reports whether old, the database at path, was ever synced. If so, it returns engine.ErrDamaged unless the current
// state is intact. The comparison alone could not tell, because it does not read every block.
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

// damagedIfUnreadable counts it as damage if a file of the old database cannot be read, because that must not prevent a restore either.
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

// isSynced reports whether a database was ever synced. If damage hides that, its list of partners decides.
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
