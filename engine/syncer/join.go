package syncer

import (
	"cmp"
	"iter"
	"strings"

	"kvsh/engine"
	"kvsh/engine/history"
)

// To examine every key of a store, a sync has to pair each key with its sync metadata, which is
// stored in another family under the id "=FAMILY\x00KEY". Keys and ids sort alike, so forEachKey
// does a merge join of two scans instead of one lookup for each key. This example leaves out the
// families:
//
//	scan of the keys   scan of the metadata   the key is
//	a                  =a                     visited with its metadata
//	b                                         visited without metadata
//	                   =c                     unpaired; it may have been deleted
//	a very long key    #HASH                  unpaired in both scans, because a hash sorts elsewhere
//
// The unpaired keys are looked up by name and visited later, so the visits are not in key order.

// forEachKey calls visit with the state of every key that has a write or sync metadata, until visit
// returns false. The state is valid only during the call. It may lack the value, and the result of
// readIncrement. A long key, whose metadata id is a hash, may be visited twice.
func (s *storeState) forEachKey(tx engine.Tx, visit func(*keyState) bool) error {
	nextMetadata, stop := iter.Pull2(scanMetadata(tx, idRange{}))
	defer stop()
	j := keyJoin{state: s, tx: tx, visit: visit, cursor: metadataCursor{next: nextMetadata}}
	j.cursor.advance()

	for e, scanErr := range scanUserKeys(tx) {
		if err := cmp.Or(j.cursor.err, scanErr); err != nil {
			return err
		}
		if err := j.skipMetadataBefore(e.Key); err != nil {
			return err
		}
		if j.stopped {
			return nil
		}
		j.visitEntry(&e)
	}
	return j.finish()
}

// A keyJoin walks two sorted scans side by side: the user's keys, and their metadata.
type keyJoin struct {
	state  *storeState
	tx     engine.Tx
	cursor metadataCursor

	// unpaired collects the keys that the join cannot pair, which are looked up in batches.
	unpaired []keyRef

	visit   func(*keyState) bool
	stopped bool // visit has returned false

	// current is reused for each call of visit, which saves an allocation for each key.
	current keyState
}

// visitEntry pairs an entry with its metadata, and visits the key. The cursor must have passed the
// metadata of all earlier keys.
func (j *keyJoin) visitEntry(e *engine.Entry) {
	switch {
	case j.cursor.isAt(e.Key):
		j.current = j.state.keyStateOf(j.cursor.current, e)
		// The id is borrowed from the cursor, which must stay in place until the visit is over.
		defer j.cursor.advance()
	case len(e.Key) < engine.MaxKeySize:
		// The key has no metadata yet.
		j.current = j.state.keyStateOf(keyedMetadata{keyRef: refOf(e.Key)}, e)
	default:
		// The key may have metadata under its hash.
		j.unpaired = append(j.unpaired, refOf(strings.Clone(e.Key)))
		return
	}
	j.stopped = !j.visit(&j.current)
}

// skipMetadataBefore treats the metadata entries that sort before a key as unpaired.
func (j *keyJoin) skipMetadataBefore(name string) error {
	for !j.stopped && j.cursor.isBefore(name) {
		if err := j.skipMetadata(); err != nil {
			return err
		}
	}
	return j.cursor.err
}

// skipMetadata adds the key at the cursor to the unpaired keys, and advances the cursor.
func (j *keyJoin) skipMetadata() error {
	j.unpaired = append(j.unpaired, j.cursor.current.clone())
	if len(j.unpaired) >= readAheadKeys {
		if err := j.visitUnpaired(); err != nil {
			return err
		}
	}
	j.cursor.advance()
	return nil
}

// finish visits the metadata entries after the last key, and the last batch of unpaired keys.
func (j *keyJoin) finish() error {
	for !j.stopped && j.cursor.hasEntry {
		if err := j.skipMetadata(); err != nil {
			return err
		}
	}
	if j.cursor.err != nil || j.stopped {
		return j.cursor.err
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

// A metadataCursor is a position in a scan of the metadata. Like a bufio.Scanner, it ends at the
// first error, and keeps that error.
type metadataCursor struct {
	next     func() (keyedMetadata, error, bool)
	current  keyedMetadata
	hasEntry bool
	err      error
}

func (c *metadataCursor) advance() {
	var ok bool
	c.current, c.err, ok = c.next()
	c.hasEntry = ok && c.err == nil
}

// name returns the family, NUL and the key of the current entry. For a hashed id, the result is
// meaningless.
func (c *metadataCursor) name() string { return c.current.id[len("="):] }

// isAt reports whether the cursor is at the metadata of a key.
func (c *metadataCursor) isAt(name string) bool { return c.hasEntry && c.name() == name }

// isBefore reports whether the cursor is at an entry that sorts before a key. Hashed ids sort
// first.
func (c *metadataCursor) isBefore(name string) bool {
	return c.hasEntry && (c.current.isHashed() || c.name() < name)
}

// scanUserKeys yields the newest entry of every key outside the reserved families, without its
// value. That includes expired values and some tombstones. The Key of an entry is the family, NUL
// and the key.
func scanUserKeys(tx engine.Tx) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		const keysOnly = true

		// The reserved families start with ".", and "/" is the next byte.
		for _, bounds := range []struct{ from, to string }{{"", "."}, {"/", "\xff"}} {
			for e, err := range history.Latest(tx, bounds.from, bounds.to, keysOnly) {
				if !yield(e, err) {
					return
				}
			}
		}
	}
}

// scanMetadata yields the stored metadata in a range. An id is valid only until the next entry is
// yielded.
func scanMetadata(tx engine.Tx, ids idRange) iter.Seq2[keyedMetadata, error] {
	const prefix = syncFamily + "\x00"
	const keysOnly = false

	// Metadata ids start with "#" or "=", and ">" is the next byte.
	from, to := max(ids.from, "#"), cmp.Or(ids.to, ">")
	return func(yield func(keyedMetadata, error) bool) {
		for e, err := range history.Latest(tx, prefix+from, prefix+to, keysOnly) {
			e.Key = strings.TrimPrefix(e.Key, prefix)
			meta := decodeMetadata(&e)
			isEmpty := !meta.hasVersion() && meta.priorStamp == noStamp
			if err == nil && isEmpty {
				continue
			}
			if !yield(meta, err) {
				return
			}
		}
	}
}
