package importexport

import (
	"context"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/importer"
	"kvsh/engine"
	"kvsh/engine/manifest"
)

// A live import cannot read its input again, and its producer would get SIGPIPE. So it goes on when
// its database is replaced. A forget keeps the earlier batches. After anything else they may be
// gone, which the import reports at once, and again with its exit status.

// A batchTarget is the database that has received the latest batch of a live import.
type batchTarget struct {
	store   dbconn.Reader // nil before the first batch
	lineage lineage
}

// A lineage stays the same through a forget, but not through a restore or a new beginning.
type lineage struct {
	source   string
	restored manifest.Restore
}

// loadLiveBatch commits one batch. The import may never reach its report, so it gives its warnings
// here.
func (l *fileLoader) loadLiveBatch(ctx context.Context, batch *importer.Batch) (engine.LoadResult, dbconn.WriteResult, error) {
	l.s.DB.Refresh()
	load := l.s.DB.Load
	if batch.IsWhole {
		load = l.s.DB.LoadRepeatable
	}
	result, w, err := load(ctx, batch.Writes, l.o.OnConflict)
	if err != nil {
		return result, w, err
	}

	l.checkSameTarget()
	if !batch.IsLast() {
		l.s.Tell(l.input.NewWarnings()...)
	}
	l.failLater(l.encrypt.eraseNow(l.c.Context(), l.s, result))
	return result, w, nil
}

// checkSameTarget reports an error if the latest batch has gone to a database that may lack the
// earlier ones.
func (l *fileLoader) checkSameTarget() {
	before, store := l.target, l.s.DB.Reader()
	if store == before.store {
		return
	}

	path := l.s.Path()
	db := backups.Identify(path)
	l.target = batchTarget{store, lineage{db.Source, db.Provenance.Restored}}
	hadData := before.lineage != lineage{}
	if (hadData && l.target.lineage != before.lineage) || (before.store != nil && l.s.DB.HasLost(path)) {
		l.failLater(&exit.Error{Code: exit.IO, Msg: "the database was replaced, and may lack the earlier batches"})
	}
}

// failLater reports err, unless it is nil, and makes the import fail when its input has ended.
func (l *fileLoader) failLater(err error) {
	if err == nil {
		return
	}
	l.s.Report(err)
	if l.liveErr == nil {
		l.liveErr = exit.Reported(err)
	}
}
