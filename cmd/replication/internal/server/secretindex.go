package server

import (
	"context"
	"strings"

	"kvsh/engine"
	"kvsh/format/secret"
)

// A secretIndex records which keys may hold secrets (encrypted values). The server refuses to
// overwrite a secret with plain text, so without the index each SET must look up the old value,
// which takes as long as the rest of the SET.
//
// The index is built in small steps, in key order, while the server is busy. In each column family:
//
//	key < next, or isComplete  examined: the key can hold a secret only if it is in keys
//	key >= next                not examined yet: the write must look up the old value
//
// The server adds the secrets that it writes itself (see conn.set). It does not see what other
// commits write, so any other commit discards the index. The index has no lock: only the leader of
// the writeQueue, the client that is running the queued writes, uses it.
type secretIndex struct {
	store    engine.Store
	rev      engine.Rev // the revision of store that the index describes
	families map[string]*familySecrets
}

// familySecrets is the part of a secretIndex for one column family.
type familySecrets struct {
	keys       map[string]bool // the keys that may hold a secret
	next       string          // the first key that has not been examined
	isComplete bool            // all keys have been examined
	lookups    int             // writes that the index could not answer since the last step
}

// After lookupsPerStep lookups in a family, the index examines the next stepSize bytes of the
// family's keys and values. A step takes a fraction of the time of those lookups, so little is lost
// if the index is discarded. Tests lower both values.
var (
	lookupsPerStep = 1000
	stepSize       = 1 << 20
)

// An indexedTx is a write transaction for which the index is valid.
type indexedTx struct {
	engine.Tx
	secrets *secretIndex
}

// discardUnlessAt discards the index unless it describes this revision of this store.
func (x *secretIndex) discardUnlessAt(store engine.Store, rev engine.Rev) {
	if x.store != store || x.rev != rev {
		*x = secretIndex{store: store, rev: rev, families: map[string]*familySecrets{}}
	}
}

func (x *secretIndex) family(name string) *familySecrets {
	if x.families[name] == nil {
		x.families[name] = &familySecrets{keys: map[string]bool{}}
	}
	return x.families[name]
}

// needsLookup reports whether key may hold a secret, so that the caller must read its value. If key
// has not been examined yet, the call counts toward lookupsPerStep.
func (f *familySecrets) needsLookup(key []byte) bool {
	if f.isComplete || string(key) < f.next {
		return f.keys[string(key)]
	}
	f.lookups++
	return true
}

// extend runs one step in each family that is due for one. It uses read transactions, and so does
// not hold the write lock. It ignores errors, because keys that were not examined are still looked
// up.
func (x *secretIndex) extend(ctx context.Context, store engine.Store) {
	for name, f := range x.families {
		if f.lookups < lookupsPerStep {
			continue
		}
		f.lookups = 0
		_ = store.View(ctx, func(tx engine.Tx) error {
			x.discardUnlessAt(store, tx.Rev())
			return x.family(name).step(tx.In(name))
		})
	}
}

// step examines about stepSize bytes of entries from f.next on. The scan only lends its entries, so
// the keys that are kept must be cloned.
func (f *familySecrets) step(tx engine.Tx) error {
	size := 0
	for e, err := range tx.Scan(engine.Range{From: f.next, Borrow: true}) {
		if err != nil {
			return err
		}
		if size >= stepSize {
			f.next = strings.Clone(e.Key)
			return nil
		}
		if secret.Is(e.Value) {
			f.keys[strings.Clone(e.Key)] = true
		}
		size += len(e.Key) + len(e.Value)
	}
	f.isComplete = true
	return nil
}
