package syncer

import (
	"cmp"
	"context"
	"math/rand/v2"

	"kvsh/engine"
	"kvsh/engine/history"
)

// A Rewriter stores the same information in another form, as when a secret is encrypted with a new
// key. As an ordinary write, that would beat every earlier change in another copy. So a Rewriter
// gives the write the lowest version that beats the write it replaces, and it loses to every change
// that would have beaten that write.
type Rewriter struct {
	// store is nil if the store was never synced.
	store *storeEnd
}

// NewRewriter returns the Rewriter for a store. If the store was never synced, it makes ordinary
// writes.
func NewRewriter(ctx context.Context, s Store) (Rewriter, error) {
	isSynced, err := IsSynced(ctx, s)
	if err != nil || !isSynced {
		return Rewriter{}, err
	}
	store := &storeEnd{Store: s}
	return Rewriter{store}, store.prepare(ctx)
}

// Apply makes a write in a transaction of the store, which must not write that key otherwise. w
// must have a value. Apply returns roughly how many bytes it has added to the transaction besides
// the key and the value.
func (r Rewriter) Apply(tx engine.Tx, w engine.Write) (overhead int, err error) {
	if r.store != nil {
		overhead, err = r.writeMetadata(tx, &w)
		if err != nil {
			return 0, err
		}
	}
	return overhead, w.Apply(tx.In(w.Family))
}

// writeMetadata stores the sync metadata for w, which has not been applied yet.
func (r Rewriter) writeMetadata(tx engine.Tx, w *engine.Write) (cost int, _ error) {
	state, err := r.store.stateIn(tx)
	if err != nil {
		return 0, err
	}
	parent, err := state.readKey(tx, refOf(w.Family+"\x00"+w.Key))
	if err != nil {
		return 0, err
	}
	if !parent.hasKnownStamp() || !parent.exists(state.now) {
		// Damage has destroyed the version of the value, so there is none to follow.
		return 0, nil
	}

	// A writer whose clock is behind takes the same stamp, but with a hash as the tie-breaker, which
	// is nearly always greater. Of two rewrites the later one wins. The random bits keep their
	// versions apart if they fall in the same millisecond.
	const randomBits = 12
	tieBreaker := uint64(state.now)<<randomBits | rand.Uint64N(1<<randomBits)

	meta := keyedMetadata{keyRef: parent.keyRef}
	meta.version = version{parent.stamp + 1, tieBreaker}
	meta.priorStamp, meta.destroyedStamp, meta.rev = parent.stamp, parent.destroyedStamp, thisCommit
	if !w.Expires.IsZero() {
		meta.expires = w.Expires.UnixMilli()
	}
	meta.setParent(&parent.metadata, state.writer)

	entry := meta.asWrite(tx.Now(), r.store.keep)
	return meta.cost(), cmp.Or(entry.Apply(tx.In(syncFamily)), history.MarkLocal(tx))
}
