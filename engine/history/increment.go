package history

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"kvsh/engine"
)

// If two copies each raise a counter from 5 to 6, the values are equal, but a sync loses one
// increment. So an increment leaves a mark, by which package syncer tells it from a plain write.
//
// The mark is a key in IncrementFamily, which is written together with the counter. So it works in
// every store, and outlives the history and later writes of the counter. A store that has never
// been synced needs it too, for its first sync. A counter has one mark:
//
//	key     IncrementKey of the counter
//	value   the IncrementID of its latest increment, in 4 bytes, big-endian
//	expiry  that of the counter, but at most KeepEnds after the mark was written
//
// Deleting a counter leaves its mark to expire, so that other deletes cost nothing more. So does
// forget, because a mark has neither the name nor a value.

// IncrementFamily holds the marks of increments.
const IncrementFamily = ".incr"

// An IncrementID is a random number that tells the increments of a key apart. 0 means none.
type IncrementID uint32

const incrementIDSize = 4

// IncrementKey returns the key in IncrementFamily for a counter. It is a short hash, because each
// increment adds it to the log.
func IncrementKey(family, key string) string {
	sum := sha256.Sum256([]byte(family + "\x00" + key))
	return string(sum[:8])
}

// IncrementIn returns the ID in the entry of a mark, or 0 if there is no mark.
func IncrementIn(mark *engine.Entry) IncrementID {
	if len(mark.Value) != incrementIDSize {
		return 0
	}
	return IncrementID(binary.BigEndian.Uint32(mark.Value))
}

// MarkIncrement records that tx increments a key. expires is the expiry of the key, or zero.
func MarkIncrement(tx engine.Tx, family, key string, expires time.Time) error {
	id := 1 + rand.Uint32N(math.MaxUint32)
	return writeIncrementMark(tx, IncrementKey(family, key), binary.BigEndian.AppendUint32(nil, id), expires)
}

// RetimeIncrement lets the mark of a counter follow a change of its expiry. Call it before tx
// writes the key. It does nothing if the key has been written without its mark since the increment.
func RetimeIncrement(tx engine.Tx, family, key string, expires time.Time) error {
	markKey := IncrementKey(family, key)
	mark, err := tx.In(IncrementFamily).Get(markKey)
	if errors.Is(err, engine.ErrNotFound) || errors.Is(err, engine.ErrDamaged) {
		return nil
	}
	if err != nil {
		return err
	}

	// A later write may have come from another copy, with a later increment. Writing the mark again
	// would present the older increment as the latest.
	counter, err := tx.In(family).Get(key)
	if err != nil || counter.Rev != mark.Rev {
		return err
	}
	return writeIncrementMark(tx, markKey, mark.Value, expires)
}

func writeIncrementMark(tx engine.Tx, markKey string, id []byte, expires time.Time) error {
	limit := tx.Now().Add(KeepEnds)
	if expires.IsZero() || expires.After(limit) {
		expires = limit
	}
	return tx.In(IncrementFamily).SetExpiring(markKey, id, expires)
}
