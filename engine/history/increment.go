package history

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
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
//	value   empty if the increment has written the mark; otherwise its IncrementID, big-endian
//	expiry  the counter's expiry, but at most KeepEnds after the mark was written
//
// A delete leaves the mark to expire, so that it need not look for one. forget leaves it too,
// because a mark holds only a hash of the counter's name, and not its value.

// IncrementFamily holds the marks of increments.
const IncrementFamily = ".incr"

// An IncrementID tells the increments of a key apart. It is a hash of the commit. 0 means none.
type IncrementID uint32

const incrementIDSize = 4

// IncrementKey returns the key in IncrementFamily for a counter. It is a short hash, because each
// increment adds it to the log.
func IncrementKey(family, key string) string {
	sum := sha256.Sum256([]byte(family + "\x00" + key))
	return string(sum[:8])
}

// IncrementIn returns the ID for the committed entry of a mark, or 0 if there is no mark.
func IncrementIn(mark *engine.Entry) IncrementID {
	if mark.Rev == 0 || mark.Deleted {
		return 0
	}
	if len(mark.Value) == incrementIDSize {
		return IncrementID(binary.BigEndian.Uint32(mark.Value))
	}

	var commit [24]byte
	binary.BigEndian.PutUint64(commit[0:], uint64(mark.Rev))
	binary.BigEndian.PutUint64(commit[8:], uint64(mark.Stamp))
	binary.BigEndian.PutUint64(commit[16:], mark.Origin)
	sum := sha256.Sum256(commit[:])
	return max(IncrementID(binary.BigEndian.Uint32(sum[:])), 1)
}

// MarkIncrement records that tx increments a key. expires is the expiry of the key, or zero.
func MarkIncrement(tx engine.Tx, family, key string, expires time.Time) error {
	return writeIncrementMark(tx, IncrementKey(family, key), nil, expires)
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

	// Rewriting the mark changes its commit, from which the ID is derived. So store the ID in the
	// value, unless the increment is part of tx itself.
	isCommitted := mark.Rev != 0 && mark.Rev <= tx.Rev()
	if isCommitted {
		mark.Value = binary.BigEndian.AppendUint32(nil, uint32(IncrementIn(&mark)))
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
