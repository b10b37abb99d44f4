package local

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/vfs"
)

// This file makes a replica erase what a forget has erased in its sender. The stream begins with
// the sender's notes of its forgets (see forgetNote). Once the replica has all transactions that
// the sender had then, it repeats the forgets that it has no note of: first on itself, and then on
// its OldCopies. Only then does it confirm the notes, without which Send fails.
//
// A directory gets a note in the same step in which it loses the values. So whichever end is
// killed, the next stream finds exactly the work that remains. A replica passes its notes on to
// its own replicas.
//
// A new copy is made from a sender that has been through all its forgets, so it takes the notes
// without repeating them. Repeating one could even be wrong: if the sender has since been restored
// from a snapshot, it has the value again.

// settingForgotten is a hidden setting of a replica. It is the noteID of the sender's newest note
// when the copy was made. It covers the moment between the manifest of a new copy and its notes.
const settingForgotten = "replica.forgotten"

// setIncludedNotes records in the manifest of a new copy which forgets its snapshot reflects.
func setIncludedNotes(man *manifest.Manifest, notes []forgetNote) {
	text := ""
	if len(notes) > 0 {
		text = strconv.FormatUint(uint64(lastNoteID(notes)), 16)
	}
	man.Set(settingForgotten, text)
}

// includedNotes returns the sent notes that setIncludedNotes has recorded.
func includedNotes(man *manifest.Manifest, sent []forgetNote) []forgetNote {
	last, _ := strconv.ParseUint(man.Setting(settingForgotten, "0"), 16, 64)
	return sent[:indexOfNote(sent, noteID(last))+1]
}

// missingNotes returns the notes about a database that are in sent but not in own.
func missingNotes(database [16]byte, sent, own []forgetNote) []forgetNote {
	return slices.DeleteFunc(slices.Clone(sent), func(n forgetNote) bool {
		return n.database != database || hasNote(own, n.id)
	})
}

// readOwnNotes is readNotes for a receiver. It takes a damaged file for an empty one, because the
// sender can supply the notes again.
func readOwnNotes(dir *vfs.Dir) ([]forgetNote, error) {
	notes, err := readNotes(dir)
	if errors.Is(err, errDamagedNotes) {
		return nil, nil
	}
	return notes, err
}

// lastCompleteNote returns the ID of the target's newest note if no work remains for any of its
// notes. Otherwise, and in any doubt, it returns noNote, so that the sender transmits all notes.
func (r *receiver) lastCompleteNote(ctx context.Context) noteID {
	own, err := readOwnNotes(r.target.db.dir)
	if err != nil || len(own) == 0 || FinishForget(ctx, r.path, r.opts) != nil {
		return noNote
	}
	oldCopies, err := OldCopies(r.path, r.opts)
	if err != nil {
		return noNote
	}
	for _, path := range oldCopies {
		if f, err := r.forgetterOfOld(path, own); err != nil || len(f.repeated) > 0 {
			return noNote
		}
	}
	return lastNoteID(own)
}

// repeatForgets carries out the notes of the stream, and confirms them. The target must have the
// sender's newest commit. Its keys may differ from the sender's until then, so no hash may have
// been checked yet.
func (r *receiver) repeatForgets(ctx context.Context) error {
	if err := r.forgetInTarget(ctx); err != nil {
		return notErasedError(r.path, err)
	}
	if err := FinishForget(ctx, r.path, r.opts); err != nil {
		return notErasedError(r.path, err)
	}
	if err := r.forgetInOldCopies(ctx); err != nil {
		return err
	}
	return acknowledge(r.answers, engine.Rev(lastNoteID(r.stream.notes)))
}

// A NotErasedError is returned by Receive if the replica has all transactions, but could not repeat
// a forget of the sender.
type NotErasedError struct {
	Path  string // the directory that still has the values
	IsOld bool   // whether that is one of the replica's OldCopies
	Err   error
}

func (e *NotErasedError) Error() string {
	return fmt.Sprintf("%s still has values that forget has erased in the source: %v", e.Path, e.Err)
}

func (e *NotErasedError) Unwrap() error { return e.Err }

// notErasedError explains a failure in the replica at path, unless the failure means that the
// database is no longer a replica to be erased.
func notErasedError(path string, err error) error {
	if errors.Is(err, ErrIndependent) || errors.Is(err, context.Canceled) {
		return err
	}
	return &NotErasedError{Path: path, Err: err}
}

// forgetInTarget repeats the forgets that the target has not been through, and opens it again.
func (r *receiver) forgetInTarget(ctx context.Context) error {
	target := r.target
	missing, err := r.notesToRepeat(ctx)
	if err != nil || len(missing) == 0 {
		return err
	}

	if err := r.markVoidNotes(missing); err != nil {
		return err
	}

	// The copy is closed meanwhile, so it could be promoted, or be replaced by another one.
	verified := target.db.identity.Source()
	check := func(man *manifest.Manifest) error {
		if !isReplica(man) {
			return fmt.Errorf("%s is %w", r.path, ErrIndependent)
		}
		if man.Ident.Source() != verified {
			return engine.ErrReplaced
		}
		return nil
	}
	if err := r.closeTarget(); err != nil {
		return err
	}
	f := forgetter{path: r.path, opts: r.opts, repeated: missing, bounds: byRevision, check: check}
	if err := f.replaceDatabase(ctx); err != nil {
		return err
	}

	if err := r.openTarget(); err != nil {
		return err
	}
	r.target.newest, r.target.awaitsHash = target.newest, target.awaitsHash
	return nil
}

// markVoidNotes sets isVoid in the notes whose newest commit is not one of the target's. The sender
// has been rolled back since such a forget, as by copying an old directory over it. So it has the
// values again, and the revisions in the note may now mean later writes.
func (r *receiver) markVoidNotes(notes []forgetNote) error {
	db := r.target.db
	base, end, err := db.pinNewest()
	if err != nil {
		return err
	}
	defer base.Release()

	for i := range notes {
		note := &notes[i]
		if note.rev > end.Rev {
			note.isVoid = true
			continue
		}
		commit, err := db.commitID(base, note.rev)
		if errors.Is(err, engine.ErrHistoryGone) {
			continue
		}
		if err != nil {
			return err
		}
		// Without an origin, a repair may have made up the stamp.
		note.isVoid = commit.origin != 0 && commit.stamp != note.stamp
	}
	return nil
}

// notesToRepeat returns the notes of the stream that the target lacks. A new copy first gets the
// notes that its snapshot reflects.
func (r *receiver) notesToRepeat(ctx context.Context) (missing []forgetNote, err error) {
	db, sent := r.target.db, r.stream.notes
	err = db.withWriteLock(ctx, func() error {
		own, err := readOwnNotes(db.dir)
		if err != nil {
			return err
		}
		if included := includedNotes(db.writer.man, sent); len(own) == 0 && len(included) > 0 {
			if err := writeNotes(db.dir, included); err != nil {
				return err
			}
			own = included
		}
		missing = missingNotes(db.identity.ID, sent, own)
		return nil
	})
	return missing, err
}

// forgetInOldCopies repeats the forgets in each old copy that has not been through them. It goes on
// after a failure, and returns the first one.
func (r *receiver) forgetInOldCopies(ctx context.Context) (firstErr error) {
	// List the copies again after each, because a forget turns a NAME.kvsh-new that a crash has
	// left into another old copy.
	isDone := make(map[string]bool)
	for {
		paths, err := OldCopies(r.path, r.opts)
		if err != nil {
			return notErasedError(r.path, err)
		}
		next := slices.IndexFunc(paths, func(path string) bool { return !isDone[path] })
		if next < 0 {
			return firstErr
		}
		path := paths[next]
		isDone[path] = true

		f, err := r.forgetterOfOld(path, r.stream.notes)
		if err == nil && len(f.repeated) > 0 {
			err = f.replaceDatabase(ctx)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil && firstErr == nil {
			firstErr = &NotErasedError{Path: path, IsOld: true, Err: err}
		}
	}
}

// forgetterOfOld returns the forgetter for the notes that an old copy lacks. There are
// none for an unrelated database, which receive --replace may have moved aside.
func (r *receiver) forgetterOfOld(path string, notes []forgetNote) (*forgetter, error) {
	dir := vfs.At(vfs.OrOS(r.opts.FS), path)
	f := &forgetter{path: path, opts: r.opts, bounds: byStamp}
	own, err := readOwnNotes(dir)
	if err != nil {
		return nil, err
	}
	// A damaged copy is no obstacle if it has been through all forgets.
	if !slices.ContainsFunc(notes, func(n forgetNote) bool { return !hasNote(own, n.id) }) {
		return f, nil
	}

	man, err := manifest.Find(dir)
	if err != nil {
		return nil, err
	}
	f.repeated = missingNotes(man.Ident.ID, notes, own)

	// Only a forget that somebody has confirmed may drop the quarantine.
	quarantined, _ := dir.ReadDir(manifest.QuarantineDir)
	isConfirmed := func(n forgetNote) bool {
		return !slices.ContainsFunc(n.rules, func(r erasureRule) bool { return r.isEncrypted })
	}
	if len(quarantined) > 0 && len(f.repeated) > 0 && !slices.ContainsFunc(f.repeated, isConfirmed) {
		return nil, errors.New("its quarantine/ would be removed too")
	}
	return f, nil
}
