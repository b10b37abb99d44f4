package syncer

import (
	"cmp"
	"iter"
	"strings"

	"kvsh/engine"
	"kvsh/engine/history"
)

// forEachKey calls visit with the state of every key that has a write or a note, until visit
// returns false. The state is valid only during the call, and may lack the value. A long key,
// whose note has a hashed id, may be visited twice.
func (s *storeState) forEachKey(tx engine.Tx, visit func(*keyState) bool) error {
	nextNote, stop := iter.Pull2(scanNotes(tx, idRange{}))
	defer stop()
	j := keyJoin{state: s, tx: tx, visit: visit, notes: noteCursor{next: nextNote}}
	j.notes.advance()

	for e, scanErr := range scanUserKeys(tx) {
		if err := cmp.Or(j.notes.err, scanErr); err != nil {
			return err
		}
		if err := j.skipNotesBefore(e.Key); err != nil {
			return err
		}
		if j.stopped {
			return nil
		}
		j.visitEntry(&e)
	}
	return j.finish()
}

// A keyJoin is a merge join of two sorted scans: the user's keys, and their notes.
type keyJoin struct {
	state *storeState
	tx    engine.Tx
	notes noteCursor

	// unpaired collects the keys that the join cannot pair, which are looked up in batches. They are
	// long keys, whose notes sort by hash, and deleted keys that the scan of the keys leaves out.
	unpaired []keyRef

	visit   func(*keyState) bool
	stopped bool // visit has returned false

	// current is reused for each call of visit, which saves an allocation for each key.
	current keyState
}

// visitEntry pairs an entry with its note, and visits the key. The cursor must have passed the
// notes of all earlier keys.
func (j *keyJoin) visitEntry(e *engine.Entry) {
	switch {
	case j.notes.isAt(e.Key):
		j.current = j.state.keyStateOf(j.notes.note, e)
		// The id is borrowed from the cursor, which must stay in place until the visit is over.
		defer j.notes.advance()
	case len(e.Key) < engine.MaxKeySize:
		// The key has no note yet.
		j.current = j.state.keyStateOf(keyNote{keyRef: refOf(e.Key)}, e)
	default:
		// The key may have a note under its hash.
		j.unpaired = append(j.unpaired, refOf(strings.Clone(e.Key)))
		return
	}
	j.stopped = !j.visit(&j.current)
}

// skipNotesBefore treats the notes that sort before a key as unpaired.
func (j *keyJoin) skipNotesBefore(name string) error {
	for !j.stopped && j.notes.isBefore(name) {
		if err := j.skipNote(); err != nil {
			return err
		}
	}
	return j.notes.err
}

// skipNote adds the current note to the unpaired keys, and advances the cursor.
func (j *keyJoin) skipNote() error {
	j.unpaired = append(j.unpaired, j.notes.note.clone())
	if len(j.unpaired) >= readAheadKeys {
		if err := j.visitUnpaired(); err != nil {
			return err
		}
	}
	j.notes.advance()
	return nil
}

// finish visits the notes after the last key, and the last batch of unpaired keys.
func (j *keyJoin) finish() error {
	for !j.stopped && j.notes.hasNote {
		if err := j.skipNote(); err != nil {
			return err
		}
	}
	if j.notes.err != nil || j.stopped {
		return j.notes.err
	}
	return j.visitUnpaired()
}

// visitUnpaired looks up and visits the unpaired keys, and empties the batch.
func (j *keyJoin) visitUnpaired() error {
	err := j.state.readKeys(j.tx, j.unpaired, func(_ int, k *keyState) bool {
		j.stopped = !j.visit(k)
		return !j.stopped
	})
	j.unpaired = j.unpaired[:0]
	return err
}

// A noteCursor is a position in a scan of the notes. Like a bufio.Scanner, it ends at the first
// error, and keeps that error.
type noteCursor struct {
	next    func() (keyNote, error, bool)
	note    keyNote
	hasNote bool
	err     error
}

func (c *noteCursor) advance() {
	var ok bool
	c.note, c.err, ok = c.next()
	c.hasNote = ok && c.err == nil
}

// name returns the family and key of the current note, unless its id is a hash.
func (c *noteCursor) name() string { return c.note.id[len("="):] }

// isAt reports whether the cursor is at the note of a key.
func (c *noteCursor) isAt(name string) bool { return c.hasNote && c.name() == name }

// isBefore reports whether the cursor is at a note that sorts before a key. Hashed ids sort first.
func (c *noteCursor) isBefore(name string) bool {
	return c.hasNote && (c.note.isHashed() || c.name() < name)
}

// scanUserKeys yields the newest entry of every key outside the reserved families, without its
// value.
func scanUserKeys(tx engine.Tx) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		// The reserved families start with ".", and "/" is the next byte.
		for _, bounds := range []struct{ from, to string }{{"", "."}, {"/", "\xff"}} {
			for e, err := range history.Latest(tx, bounds.from, bounds.to, true) {
				if !yield(e, err) {
					return
				}
			}
		}
	}
}

// scanNotes yields the stored notes in a range. An id is valid only until the next note is yielded.
func scanNotes(tx engine.Tx, ids idRange) iter.Seq2[keyNote, error] {
	const prefix = syncFamily + "\x00"

	// The ids of notes start with "#" or "=", and ">" is the next byte.
	from, to := max(ids.from, "#"), cmp.Or(ids.to, ">")
	return func(yield func(keyNote, error) bool) {
		for e, err := range history.Latest(tx, prefix+from, prefix+to, false) {
			e.Key = strings.TrimPrefix(e.Key, prefix)
			n := decodeNote(&e)
			isEmpty := n.stamp == 0 && n.seen == 0
			if err == nil && isEmpty {
				continue
			}
			if !yield(n, err) {
				return
			}
		}
	}
}
