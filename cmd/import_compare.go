package cmd

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"runtime/debug"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/importer"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/report"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/table"
	"kvsh/format"
)

// A comparedImport is an import with --delete, --diff or a preview. It commits only the differences between the input and the
// database. It needs nothing but a scan from the store, so it also works on a server.
type comparedImport struct {
	s           *session.Session
	o           *importOptions
	endProgress func()

	sorted      *importer.Sorted
	isConfirmed bool // the user has agreed to delete most of the keys
}

// run imports the items, which come from input.
func (m *comparedImport) run(ctx context.Context, input *importer.Input, items iter.Seq2[engine.Write, error]) (
	result engine.LoadResult, w session.WriteResult, err error,
) {
	defer table.CatchFault(&err, debug.SetPanicOnFault(true))
	store, err := m.open()
	if err != nil {
		return result, w, err
	}
	m.sorted, err = input.Sort(ctx, items, m.sortDirectory())
	if err != nil {
		return result, w, err
	}
	defer m.sorted.Close()
	if m.s.Tx != nil {
		return m.apply(ctx, m.s.Tx.WithContext(ctx), nil)
	}

	// A large commit first requires that nobody else has committed since the join. On a busy database that may never be true,
	// so the second attempt settles for snapshot isolation: it can overwrite or miss writes that are made while it runs.
	var commitLarge largeCommit
	loader, isLoader := store.(history.Loader)
	if isLoader {
		commitLarge = loader.LoadIf
	}
	attempt := func(tx engine.Tx) (err error) {
		result, w, err = m.apply(ctx, tx, commitLarge)
		return err
	}
	err = store.View(ctx, attempt)
	if isLoader && errors.Is(err, engine.ErrConflict) {
		commitLarge = func(ctx context.Context, writes iter.Seq2[engine.Write, error], _ engine.Rev) (engine.LoadResult, error) {
			return store.Load(ctx, writes, engine.Replace)
		}
		err = store.View(ctx, attempt)
	}
	return result, w, err
}

func (m *comparedImport) open() (session.Store, error) {
	if m.s.Settings.DryRun {
		return m.s.OpenOrEmpty()
	}
	return m.s.Open(session.ToWrite)
}

// sortDirectory prefers the disk of the database, because the directory for temporary files may be small or in memory.
func (m *comparedImport) sortDirectory() string {
	if !m.s.Settings.DryRun && dbpath.CheckHasFiles(m.s.Path()) == nil && dbpath.IsDatabase(m.s.Path()) {
		return m.s.Path()
	}
	return os.TempDir()
}

// A largeCommit commits any number of writes that were computed from the state at a revision.
type largeCommit func(ctx context.Context, writes iter.Seq2[engine.Write, error], read engine.Rev) (engine.LoadResult, error)

// apply compares the input with the state that tx reads, commits the changes and prints them. If commitLarge is nil, the
// changes have to fit in memory.
func (m *comparedImport) apply(ctx context.Context, tx engine.Tx, commitLarge largeCommit) (
	result engine.LoadResult, w session.WriteResult, err error,
) {
	isDry := m.s.Settings.DryRun && m.s.Tx == nil
	plan, err := m.plan(ctx, tx, commitLarge != nil || isDry)
	switch {
	case err != nil:
	case isDry:
		w.Dry = true
	case plan.IsLarge:
		var loaded engine.LoadResult
		loaded, err = commitLarge(ctx, plan.Writes(), tx.Rev())
		w.Rev = loaded.Rev
	default:
		planned := tx.Rev()
		// The join has run the guard for secrets, which would otherwise read each key again.
		w, err = m.s.Update(session.Unguarded(ctx), func(current engine.Tx) (err error) {
			if current.Rev() != planned { // others have committed meanwhile
				if plan, err = m.plan(ctx, current, false); err != nil {
					return err
				}
				planned = current.Rev()
			}
			for write := range plan.Writes() {
				if err := write.Apply(current.In(write.Family)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err != nil {
		return result, w, err
	}
	m.endProgress()
	if m.o.diff {
		err = m.print(plan, w.Rev)
	} else if isDry {
		m.preview(plan)
	}
	return plan.Result, w, err
}

// plan compares the input with the state that tx reads. If the input may be truncated, it asks the user.
func (m *comparedImport) plan(ctx context.Context, tx engine.Tx, mayBeLarge bool) (*importer.Plan, error) {
	p, err := m.sorted.Plan(ctx, tx, mayBeLarge)
	if err != nil {
		return nil, err
	}
	return p, m.confirmDeletes(p)
}

// confirmDeletes asks if the input has fewer than half as many records as it replaces, because a truncated CSV file looks valid.
func (m *comparedImport) confirmDeletes(p *importer.Plan) error {
	r := &p.Result
	remaining := r.Changed + r.Same + r.Kept
	if !m.o.Delete || m.isConfirmed || 2*(r.Added+remaining) >= r.Deleted+remaining {
		return nil
	}
	m.endProgress()
	m.isConfirmed = true
	if !m.s.Settings.DryRun { // a dry run asks nothing, and shows its changes later
		m.preview(p)
	}
	return m.s.Confirm(fmt.Sprintf("delete %s of %s for an input of only %s",
		format.HumanCount(r.Deleted), format.HumanPlural(r.Deleted+remaining, "key"), format.HumanPlural(r.Added+remaining, "record")))
}

// preview shows the first changes of a plan, if a person is watching. Deletions come first, because the input does not show them.
func (m *comparedImport) preview(plan *importer.Plan) {
	p := m.s.NewPreview()
	if p == nil {
		return
	}
	p.ToSeeAll = "use --dry-run --diff"
	addChanges := func(deletions bool) {
		err := plan.Each(func(family string, d history.Difference) error {
			if p.Room() == 0 {
				return query.ErrEnough
			}
			if isDeletion := d.New == nil; isDeletion == deletions {
				p.Add(family, d)
			}
			return nil
		})
		if !errors.Is(err, query.ErrEnough) {
			p.Stop(err)
		}
	}
	if plan.Result.Deleted > 0 {
		addChanges(true)
	}
	addChanges(false)
	p.SetTotal(plan.Result)
	p.Show()
}

// print writes the changes, which revision rev has committed. Cron mails them, so even a pipe gets the view for people.
func (m *comparedImport) print(p *importer.Plan, rev engine.Rev) error {
	write, end := report.DiffRowsWith(m.s, m.s.Options().WithDefault(format.Pretty))
	err := p.Each(func(family string, d history.Difference) error {
		if d.New != nil {
			d.New.Rev = rev
		}
		return write(family, d)
	})
	return errors.Join(err, end(), m.s.FlushOutput())
}
