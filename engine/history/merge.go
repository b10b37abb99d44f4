package history

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"kvsh/engine"
)

// A merge is an undo that reverts one author's changes to an object field by field, so that the
// later changes of others to other fields survive. This file connects two parts:
//
//   - author.go treats the value as a whole. It produces a keyPlan from the key's lineage, which is
//     the list of its versions, with each undo linked to the version that it restored.
//   - fields.go has the algorithm for fields, in the type fieldUndo.
//
// mergeFields reads the versions of the key, has a fieldUndo compute the new value, and updates the
// keyPlan with the outcome.

// A Format reads and changes the fields of objects, such as JSON objects. A nil value is a missing
// key or field. The Format for JSON is [kvsh/format/change.JSON].
type Format interface {
	// Fields returns the values of an object by name, or nil if value is no object.
	Fields(value []byte) map[string][]byte
	// Same reports whether two values differ at most in their layout.
	Same(a, b []byte) bool
	// Put returns a copy of object in which one field is set or deleted.
	Put(object []byte, name string, value []byte) ([]byte, error)
}

// maxMergeBytes limits the total size of the versions that are read to merge one key. Beyond it,
// the key is kept whole.
const maxMergeBytes = 64 << 20

// mergeFields refines a plan for a whole object by reverting the author's writes in each field.
// Unless Merge is set, it stops at the last write of someone else. If the fields cannot be
// compared, it returns the plan unchanged.
func (u *undo) mergeFields(tx Tx, h *keyHistory, plan keyPlan) (keyPlan, error) {
	if u.opts.Format == nil {
		return plan, nil
	}
	entries, canMerge, err := u.readEntries(tx, h)
	if err != nil {
		return keyPlan{}, err
	}
	if !canMerge {
		return plan, nil
	}

	f := fieldUndo{undo: u, format: u.opts.Format, undos: u.undosIn(h.lineage)}
	f.lastWriteBefore = make(map[objectAt]engine.Rev)
	// topWrite is the newest write that is not the author's. A merge might have done nothing but
	// restore older fields, so a write that may be a merge does not count as someone else's change.
	if !plan.topWrite.mayBeMerge {
		f.lastForeignWrite = plan.topWrite.rev
	}
	value, err := f.revertObject(f.valuesOf(entries))
	if err != nil {
		return keyPlan{}, fmt.Errorf("merge %q: %w", h.key, err)
	}
	return f.refinePlan(plan, h.key, value, entries), nil
}

// readEntries reads each version in the lineage of a key. canMerge is false if they are too large,
// or if the command forget has erased a value that the author replaced.
func (u *undo) readEntries(tx Tx, h *keyHistory) (entries []engine.Entry, canMerge bool, err error) {
	size := 0
	for _, v := range h.lineage {
		entry, err := tx.VersionAt(h.family, h.key, v.rev)
		if err != nil {
			return nil, false, err
		}
		size += len(entry.Value)
		isErased := u.isByAuthor(v.rev) && u.isUnknownAt(h.family, h.key, v.rev-1)
		if size > maxMergeBytes || isErased {
			return nil, false, nil
		}
		entries = append(entries, entry)
	}
	return entries, true, nil
}

// undosIn returns a note for each undo in a lineage, which says what it has reverted in this key.
//
// Restoring a whole version reverts the later writes of all authors, so the stored note of such an
// undo is replaced with a note that covers all of these writes.
func (u *undo) undosIn(l lineage) map[engine.Rev]undoNote {
	undos := make(map[engine.Rev]undoNote)
	for _, v := range l {
		switch {
		case v.mayBeMerge:
			undos[v.rev] = u.notes[v.rev]
		case v.isUndo && v.restores != initialVersion:
			undos[v.rev] = undoNote{scope: scopeAll, after: l[v.restores].rev, upTo: v.rev}
		case v.isUndo:
			// The undo went back to the start of the lineage, or further.
			undos[v.rev] = undoNote{scope: scopeAll, after: 0, upTo: v.rev}
		}
	}
	return undos
}

// valuesOf returns the values of a key's versions. If a version expired before the next was
// written, a missing value comes between them, unless an undo has taken the expiry back.
func (f *fieldUndo) valuesOf(entries []engine.Entry) (versions []fieldVersion) {
	for i, entry := range entries {
		_, isUndo := f.undos[entry.Rev]
		wasMissing := i > 0 && !entries[i-1].Live(entry.Stamp.Time())
		if wasMissing && !isUndo {
			versions = append(versions, fieldVersion{})
		}

		v := fieldVersion{rev: entry.Rev}
		if !entry.Deleted {
			// An empty value must not be nil, which would mean that the key is missing.
			v.value = append([]byte{}, entry.Value...)
		}
		versions = append(versions, v)
	}
	return versions
}

// refinePlan returns the plan for the whole object, updated with the merged value and with the
// findings of revertObject. entries are the versions of the key.
func (f *fieldUndo) refinePlan(whole keyPlan, key string, merged []byte, entries []engine.Entry) keyPlan {
	plan := whole
	expires := whole.entry.Expires
	isDeleted := merged == nil

	// If the merged value differs from the planned version only in layout, keep that version, so
	// that its layout is restored too.
	if !f.format.Same(merged, whole.entry.Value) {
		plan.entry = engine.Entry{Key: key, Value: merged, Size: len(merged), Expires: expires, Deleted: isDeleted}
	}

	plan.reverted = append(plan.reverted, f.revertedRevs...)
	// Warn if someone else has written the key unchanged after a write that is reverted here.
	repeat := f.lastRepeat(entries)
	if len(f.revertedRevs) > 0 && slices.Min(f.revertedRevs) < repeat {
		plan.repeatRev = repeat
	}

	plan.blockedBy = f.blockedBy
	if f.opts.Merge {
		plan.keptPaths = f.keptPaths
	}

	// An expiry that the author set beneath someone else's write stays, and must be reported even
	// if all fields were reverted.
	hasAuthorsExpiry := !isDeleted && f.hasSetExpiry(entries, expires)
	if hasAuthorsExpiry && !whole.keepsTTL {
		plan.keepsTTL = true
		plan.blockedBy = cmp.Or(f.blockedBy, whole.blockedBy)
	}
	return plan
}

// lastRepeat returns the newest revision in which someone else wrote the key without changing it,
// or 0. The history does not say which field that write was meant for, so it protects no field.
func (f *fieldUndo) lastRepeat(entries []engine.Entry) engine.Rev {
	for i := len(entries) - 1; i > 0; i-- {
		e, previous := entries[i], entries[i-1]
		if e.Deleted || previous.Deleted || f.isByAuthor(e.Rev) {
			continue
		}
		if e.Expires.Equal(previous.Expires) && f.format.Same(e.Value, previous.Value) {
			return e.Rev
		}
	}
	return 0
}

// hasSetExpiry reports whether the author has changed the expiry of a key to the given time. The
// zero time means that the author has removed it.
func (u *undo) hasSetExpiry(entries []engine.Entry, expires time.Time) bool {
	previous := entries[0].Expires
	for _, e := range entries[1:] {
		if e.Deleted {
			continue
		}
		// If the key had expired, there was no TTL to remove.
		if !previous.After(e.Stamp.Time()) {
			previous = time.Time{}
		}

		setsExpiry := e.Expires.Equal(expires) && !previous.Equal(expires)
		if setsExpiry && u.isByAuthor(e.Rev) {
			return true
		}
		previous = e.Expires
	}
	return false
}

// looksLikeObject is a quick test that rules out most values that cannot be merged.
func looksLikeObject(value []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(value), []byte("{")) }

func isLiveObject(now time.Time, e *engine.Entry) bool {
	return e.Live(now) && looksLikeObject(e.Value)
}
