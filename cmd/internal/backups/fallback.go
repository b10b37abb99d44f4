package backups

import (
	"context"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/local"
)

// If the history of the database is damaged, a backup job fails, but it still saves the current
// values. That file is a fallback snapshot. restore takes it like any other snapshot, but:
//
//   - It does not count as a run of the job, so a monitor still notices the damage.
//   - --keep counts it apart from the regular snapshots, so it never displaces one.
//   - repair looks past it for a snapshot that has the history.
//
// The file is an ordinary snapshot without history, with a mark in its settings
// (manifest.Provenance.IsFallback). An encrypted file repeats the mark in its header, where it can
// be read without the key.
//
// The fallback snapshots of releases before 2.0 are marked only by a line in the last-run file, a
// hidden file beside the snapshots (lastrun.go). For notes-20261121T031700Z.kvs, the line is:
//
//	stopgap 20261121T031700Z

// DamagedHistory is a DB whose current values are intact, but whose history is not. A Job saves a
// fallback snapshot of it.
type DamagedHistory struct{ *local.DB }

// Snapshot implements DB.
func (db DamagedHistory) Snapshot(ctx context.Context, path string) (backup.Info, error) {
	return db.SaveSnapshot(ctx, engine.Newest, local.SnapshotOptions{Path: path})
}

// SaveSnapshot implements DB. It asks for the newest revision by its number, because a snapshot of
// engine.Newest would verify the log, and fail at the damage.
func (db DamagedHistory) SaveSnapshot(ctx context.Context, at engine.Rev, o local.SnapshotOptions) (backup.Info, error) {
	newest, _, err := db.Newest(ctx)
	if err != nil {
		return backup.Info{}, err
	}
	if at == engine.Newest {
		at = newest
	}
	o.IsFallback = true
	return db.DB.SaveSnapshot(ctx, at, o)
}

func (j Job) savesFallback() bool {
	_, ok := j.DB.(DamagedHistory)
	return ok
}

// saveFallback is saveAndPrune for a DamagedHistory. It prunes only other fallback snapshots.
func (r *jobRun) saveFallback(ctx context.Context) error {
	all, err := listRecent(r.Dir)
	if err != nil {
		return err
	}
	r.series = r.database.SeriesIn(all)
	earlier := slices.Clone(r.series)

	if r.hasCurrentValues(ctx) {
		if !r.DryRun {
			r.result = r.series[0].Info
		}
		r.notices.notef("nothing was written, because %s has the current values", r.series[0].Path)
		return nil
	}

	// If the database and a snapshot have diverged, a person has to decide which state counts. The
	// run still saves, but prunes nothing.
	diverged := r.checkDescent(ctx)
	if diverged != nil {
		r.Keep = nil
	}
	if r.DryRun {
		r.notices.notef("dry run: nothing was written; would save the current values to %s, but not the damaged history", r.Dir)
		next := r.plannedSnapshot()
		r.series = slices.Insert(r.series, 0, next)
		r.prune(next.Path)
		return diverged
	}

	path := r.freeName()
	saved, current, err := r.saveNew(ctx, path)
	if err != nil {
		return err
	}
	r.result = saved
	r.notices.warnf("saved the current values in %s, but not the damaged history", path)
	noteEncryptionChange(&r.notices, current, earlier)

	current.isFallback = true
	r.series = slices.Insert(r.series, 0, current)
	r.prune(path)
	return diverged
}

// hasCurrentValues reports whether the snapshot that restore would choose makes a fallback snapshot
// unnecessary.
func (r *jobRun) hasCurrentValues(ctx context.Context) bool {
	if len(r.series) == 0 {
		return false
	}
	newest := r.series[0]
	hasState := newest.Rev == r.database.Rev && newest.Stamp == r.database.Stamp
	if !hasState || !r.hasCurrentSettings(newest) {
		return false
	}
	return !r.lacksRecoveredData(ctx, newest) && newest.Verify(ctx, nil) == nil
}

// fallbackPrefix begins the lines of the last-run file that mark fallback snapshots.
const fallbackPrefix = "stopgap "

// fallbackLine returns the line of the last-run file that marks the snapshot at path. The time in a
// generated name is unique, and stays the same if the user compresses or encrypts the file.
func fallbackLine(path string) string {
	_, saved := parseSavedName(path)
	return fallbackPrefix + saved.Format(strings.TrimPrefix(TimeLayout, "-"))
}

// fallbacksAmong returns the paths that a last-run file marks as fallback snapshots, as a set. It
// reads each last-run file once.
func fallbacksAmong(paths []string) map[string]bool {
	fallbacks := make(map[string]bool)
	linesOf := make(map[string]map[string]bool) // by last-run file
	for _, path := range paths {
		b := Backup{Path: path, Name: savedName(path)}
		if b.Name == "" {
			continue
		}
		lines, isRead := linesOf[b.lastRunFile()]
		if !isRead {
			lines = make(map[string]bool)
			for _, line := range b.lastRunLines() {
				lines[line] = true
			}
			linesOf[b.lastRunFile()] = lines
		}
		if lines[fallbackLine(path)] {
			fallbacks[path] = true
		}
	}
	return fallbacks
}

// readMarked is readFile for one of the paths for which fallbacksAmong has returned marked.
func readMarked(path string, marked map[string]bool) Backup {
	b := readFile(path)
	if marked[path] && !HasHistory(b.Info) {
		b.isFallback = true
	}
	return b
}
