package syncer

import (
	"context"
	"encoding/binary"
	"strconv"

	"kvsh/engine"
)

// A checkpoint lets a sync continue where the last sync of the same two stores ended, so that it
// compares only the keys that have changed since. The first of the two ends (the sides of a sync;
// see end.go) stores one checkpoint for each partner, in its reserved family syncFamily.
//
// A checkpoint is only an optimization. If it is missing, or names a commit that a store no longer
// has, the sync compares the metadata of all keys. An old checkpoint merely means more changes to
// compare, so not every round saves a new one.

// A checkpoint records the positions (commits) at which two stores were in sync.
type checkpoint struct {
	positions [2]position
	clock     int64 // the earlier of the two stores' clocks, in Unix milliseconds
}

const checkpointSize = 7 * 8

// encode returns the checkpoint as it is stored: seven big-endian numbers of 8 bytes. They are the
// stamp, the store ID and the revision of each position, and then the clock.
func (c *checkpoint) encode() []byte {
	b := make([]byte, 0, checkpointSize)
	for _, p := range c.positions {
		b = binary.BigEndian.AppendUint64(b, uint64(p.stamp))
		b = binary.BigEndian.AppendUint64(b, p.storeID)
		b = binary.BigEndian.AppendUint64(b, uint64(p.rev))
	}
	return binary.BigEndian.AppendUint64(b, uint64(c.clock))
}

func decodeCheckpoint(b []byte) (c checkpoint, ok bool) {
	if len(b) != checkpointSize {
		return checkpoint{}, false
	}

	number := func(i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }
	for i := range c.positions {
		c.positions[i] = position{stamp: engine.Stamp(number(3 * i)), storeID: number(3*i + 1), rev: engine.Rev(number(3*i + 2))}
	}
	c.clock = int64(number(6))
	return c, true
}

// checkpointItem wraps an encoded checkpoint for end.read and end.put. It has no sync metadata, so
// put stores the value unconditionally.
func checkpointItem(id string, value []byte) item {
	return item{id: id, value: value}
}

// checkpointID returns the key of the checkpoint for a partner: "@ID", or "@ID/FAMILY" for a sync
// that is limited to one family.
func (x *exchange) checkpointID(partnerID uint64) string {
	id := "@" + strconv.FormatUint(partnerID, 16)
	if x.scope != "" {
		id += "/" + string(x.scope)
	}
	return id
}

// resumeFromCheckpoint sets x.saved and x.synced from the checkpoint of an earlier sync of the two
// ends. If there is no checkpoint, it changes nothing.
func (x *exchange) resumeFromCheckpoint(ctx context.Context) error {
	partnerID, err := x.ends[1].identify(ctx)
	if err != nil {
		return err
	}
	items, err := x.ends[0].read(ctx, []readRequest{{id: x.checkpointID(partnerID)}})
	if err != nil {
		return err
	}

	saved, ok := decodeCheckpoint(items[0].value)
	if !ok {
		return nil
	}
	x.saved = saved
	for i := range x.synced {
		x.synced[i].position = saved.positions[i]
		x.synced[i].clock = saved.clock
	}
	return nil
}

// isCheckpointDue reports whether either store has moved so far past the checkpoint that saving a
// new one is worth a commit.
func (x *exchange) isCheckpointDue() bool {
	for i, saved := range x.saved.positions {
		if x.synced[i].rev > saved.rev+engine.Rev(checkpointEvery) {
			return true
		}
	}
	return false
}

// saveCheckpoint stores x.synced as the new checkpoint, unless neither store has any commit.
func (x *exchange) saveCheckpoint(ctx context.Context) error {
	first, second := &x.synced[0], &x.synced[1]
	if first.rev == 0 && second.rev == 0 {
		return nil
	}

	x.saved = checkpoint{positions: [2]position{first.position, second.position}, clock: min(first.clock, second.clock)}
	result, err := x.ends[0].put(ctx, []item{checkpointItem(x.checkpointID(second.storeID), x.saved.encode())})
	if err != nil {
		return err
	}

	// Saving the checkpoint was a commit itself, which must not count as a change to sync.
	first.position = result.position
	return nil
}
