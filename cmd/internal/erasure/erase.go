package erasure

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/syncer"
)

// Erase carries out the plan, and tells the user what it has removed.
func (p *Plan) Erase(ctx context.Context) error { return p.erase(ctx, p.String()) }

// erase is Erase with the description of the values, which is empty if there are none.
func (p *Plan) erase(ctx context.Context, what string) error {
	erase := p.eraseInDirectory
	if dbpath.IsURL(p.s.Path()) {
		erase = p.eraseOnServer
	}
	if err := erase(ctx); err != nil || what == "" {
		return err
	}

	p.s.Note("removed " + what)
	p.secrets.eraseFromHistory(p.s)
	noteServerFiles(p.s)
	return nil
}

// eraseInDirectory rewrites the old copies of a local database, and then the database.
func (p *Plan) eraseInDirectory(ctx context.Context) error {
	s := p.s
	ctx, end := s.WithProgress(ctx, "forget")
	defer end()

	// The deletes are committed once, and values that others write after them stay.
	commitDeletes := sync.OnceValues(func() (dbconn.WriteResult, error) { return s.DB.Update(ctx, p.deleteTargets) })
	if len(p.copies) > 0 {
		// No old copy is changed if the database refuses a rewrite, as a mount point does.
		err := p.beginRewrite(ctx, s.Path(), func() error {
			_, err := commitDeletes()
			return err
		})
		if err != nil {
			return err
		}
	}
	if err := p.salvageCopies(ctx); err != nil {
		return err
	}
	if err := p.eraseInCopies(ctx); err != nil {
		return err
	}

	// An old copy may lack the values only because another forget has just rewritten it, and has
	// yet to remove its predecessor.
	if err := local.FinishForget(ctx, s.Path(), optionsFor(s, s.Path())); err != nil {
		return err
	}

	// While prepare runs, nobody else can replace the database.
	prepare := func() ([]engine.Span, error) {
		w, err := commitDeletes()
		if err != nil {
			return nil, err
		}
		store, err := s.DB.OpenCurrent(ctx)
		if err != nil {
			return nil, err
		}
		sel, err := selectValues(ctx, store, p.targets, w.Rev)
		if err != nil {
			return nil, err
		}
		// FUSE and NFS cannot remove the old directory while this process has files of it open.
		return sel.spans(), s.DB.CloseStore()
	}
	return local.ForgetSpans(ctx, s.Path(), prepare, optionsFor(s, s.Path()))
}

// beginRewrite takes the first steps of a rewrite of the database at path, up to its commit, and
// then abandons it. These steps turn a database at NAME.new into an old copy.
func (p *Plan) beginRewrite(ctx context.Context, path string, commit func() error) error {
	errAbandoned := errors.New("the rewrite was abandoned")
	prepare := func() ([]engine.Span, error) { return nil, cmp.Or(commit(), errAbandoned) }
	err := local.ForgetSpans(ctx, path, prepare, optionsFor(p.s, path))
	if errors.Is(err, errAbandoned) {
		return nil
	}
	return err
}

// deleteTargets deletes the keys and their sync conflicts, unless the keys keep their values. That
// takes an ordinary commit, because other copies and programs that follow the changes must learn
// that the keys are gone.
func (p *Plan) deleteTargets(tx engine.Tx) error {
	if p.keepsCurrent() {
		return nil
	}
	for _, t := range p.targets {
		doomed, err := syncer.ConflictKeys(tx, t.Family, t.Key)
		if err != nil {
			return err
		}
		for _, key := range doomed {
			if err := tx.In(history.ConflictFamily).Delete(key); err != nil {
				return err
			}
		}

		current, err := dbconn.EntryOrNil(tx.In(t.Family), t.Key)
		if err == nil && current != nil {
			err = tx.In(t.Family).Delete(t.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// eraseOnServer erases the values on a server, first under the keys' old names, then under their own.
func (p *Plan) eraseOnServer(ctx context.Context) error {
	store, server, err := p.openServer()
	if err != nil {
		return err
	}
	sel, err := selectValues(ctx, store, p.targets, engine.Newest)
	if err != nil {
		return err
	}
	if err := server.ForgetSpans(ctx, sel.movedSpans()); err != nil {
		return err
	}

	// The targets of forget are all in one column family.
	switch first := p.targets[0]; first.scope {
	case allValues:
		return server.Forget(ctx, first.Family, p.secrets.keys)
	case earlierValues:
		return server.ForgetEarlier(ctx, first.Family, p.secrets.keys)
	}
	return server.ForgetSpans(ctx, sel.own)
}
