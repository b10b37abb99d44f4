package importer

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/history"
	"kvsh/engine/remote/prefetch"
)

// This file finds the changes that an import makes, with a merge join: it walks through the sorted
// input and the stored keys side by side, one column family at a time. joinFamily shows the cases.
// The join only reads the database, and hands each change to a callback.

// join calls f with each change that the input makes to the state that tx reads, and returns the
// counts of added, changed and other keys. A change is valid only during the call.
func (s *Sorted) join(ctx context.Context, tx engine.Tx, f changeFunc) (engine.LoadResult, error) {
	input, err := s.sorter.Finish()
	if err != nil {
		return engine.LoadResult{}, err
	}
	defer input.Close()

	j := mergeJoin{Sorted: s, tx: tx, now: tx.Now(), input: input, yield: f, check: engine.ReplaceCheckOf(ctx)}
	j.advance()

	// With Delete, all records are in this column family. It must be joined even if the input is
	// empty, because its keys are then deleted.
	if s.o.Delete {
		if err := j.joinFamily(ctx, s.o.Family); err != nil {
			return j.result, err
		}
	}
	for j.hasInput {
		if err := j.joinFamily(ctx, string(j.inputFamily)); err != nil {
			return j.result, err
		}
	}
	return j.result, input.Err()
}

// A mergeJoin is one comparison of the sorted input with the keys of a database.
type mergeJoin struct {
	*Sorted
	tx     engine.Tx
	now    time.Time
	yield  changeFunc
	check  engine.ReplaceCheck // may refuse to replace a value, such as a secret
	result engine.LoadResult

	familyTx              engine.Tx // tx in the column family that is being compared
	input                 table.Source
	hasInput              bool // input has a current record, whose family and key follow
	inputFamily, inputKey []byte
	old, next             engine.Entry // the current key before and after the import
}

// advance moves to the next record of the input. It invalidates inputFamily and inputKey of the
// previous record.
func (j *mergeJoin) advance() {
	j.hasInput = j.input.Next()
	if j.hasInput {
		j.inputFamily, j.inputKey = table.SplitKey(j.input.Cur().Key)
	}
}

// hasInputIn reports whether the input has a current record, and that record is in the family.
func (j *mergeJoin) hasInputIn(family string) bool {
	return j.hasInput && string(j.inputFamily) == family
}

// joinFamily walks through the stored keys and the input of one column family, which are both
// sorted. It leaves the input at the first record of the next family.
//
//	stored  input
//	        a      only in the input: compared with an absent entry
//	b       b      in both: compared with each other
//	c              only stored: deleted with Options.Delete, and otherwise left alone
func (j *mergeJoin) joinFamily(ctx context.Context, family string) error {
	absent := engine.Entry{Deleted: true}
	j.familyTx = j.tx.In(family)

	for stored, err := range j.storedEntries(family) {
		if err != nil {
			return err
		}

		for j.hasInputIn(family) && string(j.inputKey) < stored.Key {
			if err := j.takeInput(family, absent); err != nil {
				return err
			}
		}
		if j.hasInputIn(family) && string(j.inputKey) == stored.Key {
			if err := j.takeInput(family, stored); err != nil {
				return err
			}
			continue
		}

		// The stored key seems to be missing from the input. If the input has ended in an error,
		// that proves nothing, and the key must not be deleted.
		if !j.hasInput && j.input.Err() != nil {
			return j.input.Err()
		}
		if j.o.Delete {
			if err := j.deleteStored(family, stored); err != nil {
				return err
			}
		} else if !j.hasInputIn(family) {
			return nil
		}
	}

	// The remaining records come after the last stored key.
	for j.hasInputIn(family) {
		if err := errors.Join(ctx.Err(), j.takeInput(family, absent)); err != nil {
			return err
		}
	}
	return nil
}

// deleteStored yields the deletion of a key that the input lacks.
func (j *mergeJoin) deleteStored(family string, stored engine.Entry) error {
	j.result.Deleted++
	j.old = stored
	return j.yield(family, history.Difference{Key: stored.Key, Old: &j.old})
}

// storedEntries yields, in order, the entries of the current column family that the import can
// change. It may also yield others.
func (j *mergeJoin) storedEntries(family string) iter.Seq2[engine.Entry, error] {
	switch {
	case j.o.Delete:
		return j.familyTx.Scan(engine.Range{Prefix: j.o.AddPrefix, Borrow: true})
	case j.keys == nil:
		return j.entriesNearInput
	case len(j.keys[family]) > maxNamedKeys && !j.o.Merges():
		// The server counts only the keys that match the range as read; see Sorted.keys.
		return j.familyTx.Scan(rangeOf(j.keys[family]))
	}

	return func(yield func(engine.Entry, error) bool) {
		for _, key := range prefetch.All(j.familyTx, j.keys[family]) {
			e, err := j.familyTx.Get(key)
			if !errors.Is(err, engine.ErrNotFound) && !yield(e, err) {
				return
			}
		}
	}
}

// maxSkippedKeys is how many stored keys in a row a scan passes over before a new scan is cheaper.
const maxSkippedKeys = 1024

// entriesNearInput yields the stored entries from the current key of the input on. It jumps over long
// runs of keys that the input lacks, so that a few records do not read a whole database. It does not
// end with the input, because joinFamily stops after the last record of the family.
func (j *mergeJoin) entriesNearInput(yield func(engine.Entry, error) bool) {
	for skipped := maxSkippedKeys; skipped == maxSkippedKeys; {
		skipped = 0
		for e, err := range j.familyTx.Scan(engine.Range{From: string(j.inputKey), Borrow: true}) {
			skipped++
			if e.Key >= string(j.inputKey) {
				skipped = 0
			}
			if !yield(e, err) {
				return
			}
			if skipped == maxSkippedKeys {
				break
			}
		}
	}
}

// rangeOf returns a range that selects exactly the given keys, which are sorted.
func rangeOf(keys []string) engine.Range {
	isListed := func(key []byte) bool {
		_, found := slices.BinarySearch(keys, string(key))
		return found
	}
	return engine.Range{From: keys[0], To: keys[len(keys)-1] + "\x00", Match: isListed, Borrow: true}
}

// takeInput compares the current record of the input with the stored entry of its key, yields the
// change if there is one, and moves on to the next record. stored is a tombstone if the key does
// not exist.
func (j *mergeJoin) takeInput(family string, stored engine.Entry) error {
	defer j.advance()
	v := j.input.Cur()
	j.old, j.next = stored, engine.Entry{Value: v.Value, Size: len(v.Value), Deleted: v.Deleted}
	if v.Expires != 0 {
		j.next.Expires = time.UnixMilli(v.Expires)
	}

	now := j.now
	exists, isSheet := j.old.Live(now), j.merger != nil && j.merger.sheet != nil
	if isSheet {
		edits, action, err := j.merger.reduceRow(j.tx, j.inputKey, v.Value, j.old.Value, exists)
		switch {
		case err != nil:
			return err
		case action == sameRow:
			j.result.Same++
			return nil
		case action == keptRow:
			j.result.Kept++
			return nil
		}
		j.next.Value = edits
	}
	if j.merger != nil && j.next.Live(now) {
		if err := j.merger.merge(j.familyTx, j.inputKey, &j.old, &j.next, exists); err != nil {
			return fmt.Errorf("key %q: %w", j.inputKey, err)
		}
	}

	// Count applies the rule of --on-conflict, and fails if that rule forbids an existing key.
	isChange, err := j.result.Count(j.o.OnConflict, now, &j.old, &j.next)
	if isChange {
		err = j.check.Run(now, &j.old, &j.next)
	}
	if err != nil {
		return fmt.Errorf("key %q: %w", j.inputKey, err)
	}
	if !isChange {
		return nil
	}

	d := history.Difference{Key: string(j.inputKey)}
	if exists {
		d.Old = &j.old
	}
	if j.next.Live(now) {
		d.New = &j.next
	}
	if err := j.yield(family, d); err != nil || !isSheet {
		return err
	}
	return j.yield(history.ConflictFamily, j.merger.sheet.rounds.marksChange(now))
}
