package history

import (
	"bytes"
	"context"
	"fmt"

	"kvsh/engine"
)

// An undo records in a note which revisions it has reverted. All notes are written to one reserved
// key, so the versions of that key are the list of undos.
const (
	undoFamily = ".undo"
	undoKey    = "last"

	// localKey is written by each commit that has called MarkLocal.
	localKey = "local"
)

// A note is a line of words, such as "3 3 false 1 4 range merge":
//
//	word  meaning
//	1     the scope, see scopeWord
//	2     upTo
//	3     isRedo
//	4     after; releases up to 0.4.0 did not write it, and word 1 takes its place
//	5     the revision that the undo has read
//
// Word 5 is never read. It makes the note differ from the previous note, because a load skips an
// unchanged value. These suffixes may follow:
const (
	// mergeSuffix ends the note of a merge.
	mergeSuffix = " merge"

	// rangeMark precedes mergeSuffix for a merge of a range.
	rangeMark = " range"
)

// An undoNote says what an undo has reverted.
type undoNote struct {
	// rev is the revision of the undo itself.
	rev engine.Rev

	// The undo has reverted writes of the revisions in (after, upTo]. The scope says which writes.
	after, upTo engine.Rev
	scope       undoScope

	// isRedo means that UndoOptions.Redo was set, so the reverted revision was itself an undo.
	isRedo bool

	// isMerge means that the undo was asked to revert single fields. isRangeMerge means that it has
	// also treated all writes in the range as if one author had made them.
	isMerge, isRangeMerge bool
}

// An undoScope says which of the writes in its range an undo has reverted.
type undoScope int

const (
	// scopeAll means that the revisions are undone completely.
	scopeAll undoScope = iota

	// scopeOneAuthor covers only writes by the author of the last revision. It is the scope of an
	// undo with Key or Author. A merge of a range has this scope too, but covers the writes of all
	// authors; see isRangeMerge.
	scopeOneAuthor

	// scopeSomeKeys covers the writes of all authors, but not in all keys. It is the scope of an
	// undo with Selects or KeepChanged.
	scopeSomeKeys
)

// undoesCompletely reports whether the undo has reverted all writes of a revision.
func (n undoNote) undoesCompletely(rev engine.Rev) bool {
	return n.scope == scopeAll && n.after < rev && rev <= n.upTo
}

// scopeWord encodes the scope as a revision that is less than, equal to or greater than upTo.
// The revisions in (word, upTo] are undone completely, so that range is empty for a partial undo.
func (n undoNote) scopeWord() engine.Rev {
	switch n.scope {
	case scopeOneAuthor:
		return n.upTo
	case scopeSomeKeys:
		return n.upTo + 1
	}
	return n.after
}

// decodeScope is the inverse of scopeWord.
func decodeScope(word, upTo engine.Rev) undoScope {
	switch {
	case word == upTo:
		return scopeOneAuthor
	case word > upTo:
		return scopeSomeKeys
	}
	return scopeAll
}

// encode returns the text of the note of an undo that has read revision readRev.
func (n undoNote) encode(readRev engine.Rev) []byte {
	text := fmt.Appendf(nil, "%d %d %t %d %d", n.scopeWord(), n.upTo, n.isRedo, n.after, readRev)
	if n.isRangeMerge {
		text = append(text, rangeMark...)
	}
	if n.isMerge {
		text = append(text, mergeSuffix...)
	}
	return text
}

// decodeNote parses the note that revision rev has written.
func decodeNote(rev engine.Rev, text []byte) (undoNote, error) {
	const requiredWords = 3

	n := undoNote{rev: rev}
	var scopeWord engine.Rev
	words, _ := fmt.Sscanf(string(text), "%d %d %t %d", &scopeWord, &n.upTo, &n.isRedo, &n.after)
	if words < requiredWords {
		return undoNote{}, fmt.Errorf("note of the undo of revision %d: %w", rev, engine.ErrDamaged)
	}
	if words == requiredWords {
		n.after = scopeWord
	}

	n.scope = decodeScope(scopeWord, n.upTo)
	n.isMerge = bytes.HasSuffix(text, []byte(mergeSuffix))
	n.isRangeMerge = bytes.HasSuffix(text, []byte(rangeMark+mergeSuffix))
	return n, nil
}

// noteAt returns the note of the newest undo up to a revision, or the zero note if there is none.
func noteAt(tx Tx, at engine.Rev) (undoNote, error) {
	v, err := tx.VersionAt(undoFamily, undoKey, at)
	if err != nil {
		return undoNote{}, err
	}
	if v.Rev == 0 || v.Deleted {
		return undoNote{}, nil
	}
	return decodeNote(v.Rev, v.Value)
}

// noteWrite returns the write that stores the note of this undo.
func (u *undo) noteWrite(tx Tx) engine.Write {
	note := undoNote{
		after:        u.result.After,
		upTo:         u.result.UpTo,
		scope:        u.scope(tx),
		isRedo:       u.opts.Redo,
		isMerge:      u.opts.Merge,
		isRangeMerge: u.mergesRange(),
	}
	return engine.Write{Family: undoFamily, Key: undoKey, Value: note.encode(tx.Rev())}
}

// scope returns the scope for the note of this undo.
func (u *undo) scope(tx Tx) undoScope {
	// The note is emitted in key order among the other writes, before it is known whether any key
	// will be kept. So the undo counts as partial if that is merely possible.
	mayKeepKeys := u.opts.KeepChanged && !u.opts.Force && u.result.UpTo < tx.Rev()
	switch {
	case u.opts.Key != "", u.opts.Author != "", u.mergesRange():
		return scopeOneAuthor
	case u.opts.Selects != nil || mayKeepKeys:
		return scopeSomeKeys
	}
	return scopeAll
}

// IsUndo reports whether a revision was written by Undo.
func IsUndo(ctx context.Context, db engine.Store, rev engine.Rev) (isUndo bool, err error) {
	err = db.View(ctx, func(plain engine.Tx) error {
		tx, err := txOf(plain)
		if err != nil {
			return err
		}
		n, err := noteAt(tx, rev)
		isUndo = n.rev == rev
		return err
	})
	return isUndo, err
}

// WasUndone reports whether an undo has made the latest write of a key, which may be a delete.
func WasUndone(plain engine.Tx, family, key string) (bool, error) {
	tx, err := txOf(plain)
	if err != nil {
		return false, err
	}
	latest, err := LastVersion(tx, family, key)
	if err != nil || latest.Rev == 0 {
		return false, err
	}
	n, err := noteAt(tx, latest.Rev)
	return n.rev == latest.Rev, err
}

// MarkLocal records that a transaction is a write of this database, although it writes to
// SyncFamily. Undo would otherwise take it for a sync, and skip it.
func MarkLocal(tx engine.Tx) error { return tx.In(undoFamily).Set(localKey, nil) }

// isLocalMark reports whether a key is the one that MarkLocal writes.
func isLocalMark(family, key string) bool { return family == undoFamily && key == localKey }
