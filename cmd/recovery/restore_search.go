package recovery

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/local"
	"kvsh/format"
)

// If a backup lacks the selected keys, restore writes nothing, because an older value may be one
// that was revoked on purpose. It only searches for the last state that had the keys, and prints
// the command that restores them from there. The search goes back in time: through the history of
// the chosen snapshot, and then through the state and the history of each older one.
//
// With --prefix or --all, the history is only the last resort. If the keys were deleted one by one,
// the last revision that has any of them has just one, whereas an older snapshot may have them all.

// A keySearch is one search for the keys that a backup lacks.
type keySearch struct {
	session *session.Session
	request *backups.Request
	keys    *keyRestore

	searched  manifest.History // the history that was searched last; zero at first
	inHistory notice.Notice    // the hint for the newest history that has the keys; zero if none does
}

// missingKeysHint returns the hint for keys that are not in source, which was found at from. The
// hint is zero if there is nowhere else to look.
func (k *keyRestore) missingKeysHint(ctx context.Context, s *session.Session, from string, source backups.Source, o *backups.Request) notice.Notice {
	if strings.HasSuffix(k.prefix, "*") && source.IsChosen() {
		return notice.Hint("a * is not a wildcard in --prefix")
	}
	if !dbpath.IsSnapshot(source.Path) {
		return notice.Notice{}
	}

	search := keySearch{session: s, request: o, keys: k}
	hint, err := search.run(ctx, s.Database(from), source)
	switch {
	case err == nil:
		return hint
	case !search.inHistory.IsZero():
		return search.inHistory
	}
	// The file may have the keys, so an older one must not be offered.
	return notice.Hint("the search of older snapshots stopped at a file that cannot be read: " + err.Error())
}

// run searches the history in the snapshot source, and the older snapshots in dir if source was
// chosen from there.
func (q *keySearch) run(ctx context.Context, dir string, source backups.Source) (notice.Notice, error) {
	if err := q.searchSource(ctx, source); err != nil || !source.IsChosen() {
		return q.inHistory, err
	}

	isSearched := map[string]bool{source.Path: true}
	for older := range backups.Older(dir, *q.request, source) {
		if len(q.keys.keys) > 0 && !q.inHistory.IsZero() {
			break
		}
		isInState, err := q.searchFile(ctx, older)
		if err != nil {
			return notice.Notice{}, err
		}
		if isInState {
			return q.snapshotHint(dir, older), nil
		}
		isSearched[older.Path] = true
	}
	if q.inHistory.IsZero() && q.request.At.IsNow() {
		if hint, err := q.searchOtherPasts(ctx, dir, source, isSearched); err != nil || !hint.IsZero() {
			return hint, err
		}
	}

	searched := int64(len(isSearched) - 1)
	if !q.inHistory.IsZero() || searched == 0 {
		return q.inHistory, nil
	}
	text := fmt.Sprintf("searched %s too, and none has %s", format.Plural(searched, "older snapshot"), q.wanted())
	return notice.Hint(text), nil
}

// searchOtherPasts searches the snapshots of the database that no --at leads to, because a restore
// or a failover has used their revisions again, or because another database was in its place. It
// adds them to isSearched.
func (q *keySearch) searchOtherPasts(ctx context.Context, dir string, source backups.Source, isSearched map[string]bool) (notice.Notice, error) {
	all, err := backups.List(dir)
	if err != nil {
		return notice.Notice{}, err
	}
	for _, file := range all {
		isFromSamePlace := file.Name == source.Name && file.Provenance.Location == source.Provenance.Location
		if file.Err != nil || isSearched[file.Path] || (file.DatabaseID() != source.DatabaseID() && !isFromSamePlace) {
			continue
		}
		isInState, err := q.searchFile(ctx, file)
		if err != nil {
			return notice.Notice{}, err
		}
		if isInState {
			return notice.Hint(fmt.Sprintf("%s has %s; to restore from there", file, q.wanted()), q.request.Command(file.Path)...), nil
		}
		isSearched[file.Path] = true
	}
	return q.inHistory, nil
}

// searchSource searches the history that precedes the state of source.
func (q *keySearch) searchSource(ctx context.Context, source backups.Source) error {
	if source.DB != nil {
		rev, _, err := source.Position(ctx)
		if err != nil {
			return err
		}
		return q.searchHistory(ctx, source.DB, source.Backup, rev)
	}
	if !backups.HasHistory(source.Info) {
		return nil
	}
	_, err := q.searchFile(ctx, source.Backup)
	return err
}

// searchFile reports whether the newest state of a snapshot has the keys. If not, it searches the
// snapshot's history.
func (q *keySearch) searchFile(ctx context.Context, file backups.Backup) (isInState bool, _ error) {
	if file.Err != nil {
		return false, backups.WithPath(file.Path, file.Err)
	}
	db, err := openSource(ctx, q.session, file.Path)
	if err != nil {
		return false, backups.WithPath(file.Path, err)
	}
	defer db.Close()

	err = db.View(ctx, func(tx engine.Tx) error {
		missing, err := q.missingRanges(tx)
		isInState = err == nil && len(missing) == 0
		return err
	})
	if err == nil && !isInState {
		err = q.searchHistory(ctx, db, file, file.Rev)
	}
	return isInState, backups.WithPath(file.Path, err)
}

// searchHistory sets q.inHistory if a state before the revision end has the keys. db reads file.
func (q *keySearch) searchHistory(ctx context.Context, db *local.DB, file backups.Backup, end engine.Rev) error {
	// Unpacking a history is slow, and with a long history.keep, the newest snapshot has the
	// history of all the others.
	isCovered := q.searched.From != 0 && q.searched.Copy == file.History.Copy && q.searched.From <= file.History.From
	if !backups.HasHistory(file.Info) || isCovered || !q.inHistory.IsZero() {
		return nil
	}
	q.searched = file.History

	rev, ok, err := q.lastRevWithKeys(ctx, db, end)
	if ok {
		text := fmt.Sprintf("the history in %s has %s at revision %d; to restore from there", file.Path, q.wanted(), rev)
		q.inHistory = notice.Hint(text, append(q.request.Command(file.Path), "--at", fmt.Sprint(rev))...)
	}
	return err
}

// lastRevWithKeys returns the last revision before end at which db had all of the keys. From a
// state that lacks a key, it skips back to the state before that key was deleted.
func (q *keySearch) lastRevWithKeys(ctx context.Context, db *local.DB, end engine.Rev) (_ engine.Rev, ok bool, _ error) {
	beginning, _, err := db.Beginning(ctx)
	if err != nil {
		return 0, false, err
	}

	for end > beginning {
		rev := end - 1
		err := db.ViewAt(ctx, rev, func(tx engine.Tx) error {
			missing, err := q.missingRanges(tx)
			if err != nil {
				return err
			}
			ok, end = len(missing) == 0, rev
			for _, r := range missing {
				deleted, err := lastRevOf(latestVersions(tx, q.session.Settings.Family, r))
				if err != nil {
					return err
				}
				end = min(end, deleted)
			}
			return nil
		})
		if ok || err != nil {
			return rev, ok, err
		}
	}
	return 0, false, nil
}

// lastRevOf returns the highest revision among versions, or 0 if there are none.
func lastRevOf(versions iter.Seq2[engine.Entry, error]) (last engine.Rev, _ error) {
	for e, err := range versions {
		if err != nil {
			return 0, err
		}
		last = max(last, e.Rev)
	}
	return last, nil
}

// missingRanges returns the selected ranges in which tx has no key. A key that has expired counts
// as present, because a restore from that state then says how to read its value.
func (q *keySearch) missingRanges(tx engine.Tx) (missing []engine.Range, _ error) {
	for _, r := range q.keys.ranges() {
		_, err := findSaved(q.session, q.session.DB.Family(tx), r)
		if errors.Is(err, engine.ErrNotFound) {
			missing = append(missing, r)
		} else if err != nil {
			return nil, err
		}
	}
	return missing, nil
}

// snapshotHint offers to restore the keys from the newest state of a snapshot in dir.
func (q *keySearch) snapshotHint(dir string, file backups.Backup) notice.Notice {
	command := append(q.request.Command(dir), "--at", fmt.Sprint(file.Rev))
	if q.request.Latest {
		command = append(command, "--latest")
	}
	return notice.Hint(fmt.Sprintf("the newest snapshot that has %s is %s; to restore from there", q.wanted(), file), command...)
}

// wanted names the selected keys in a sentence such as "none has it".
func (q *keySearch) wanted() string {
	switch len(query.Unique(q.keys.keys)) {
	case 0:
		return "such keys"
	case 1:
		return "it"
	}
	return "all of the keys"
}
