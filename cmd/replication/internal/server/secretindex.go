package server

import (
	"context"
	"strings"

	"kvsh/engine"
	"kvsh/format/secret"
)

// A secretIndex knows which keys hold secrets, so that most writes need not look up the value that they replace. That lookup
// takes as long as the rest of a SET.
//
// The index is built in small steps while the server is busy, and it is valid only as long as every commit is the server's own.
// Any other commit discards it. The leader of the writeQueue owns it.
type secretIndex struct {
	store    engine.Store
	rev      engine.Rev // the revision of store that the index describes
	families map[string]*familySecrets
}

// familySecrets is the part of a secretIndex for one column family.
type familySecrets struct {
	keys       map[string]bool // may hold a secret
	next       string          // the first key that has not been examined
	isComplete bool            // all keys have been examined
	lookups    int             // writes that the index could not answer since the last step
}

// After lookupsPerStep lookups in a family, the index examines the next stepSize bytes of it. A step takes a fraction of the time
// of those lookups, so little is lost if the index is discarded. Tests lower both values.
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

// needsLookup reports whether key may hold a secret.
func (f *familySecrets) needsLookup(key []byte) bool {
	if f.isComplete || string(key) < f.next {
		return f.keys[string(key)]
	}
	f.lookups++
	return true
}

// extend does a step in each family that is due for one. It takes no lock. After an error, the remaining keys are still looked up.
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
