// Package prefetch lets a command announce the keys that it is about to read, so that a store on a server fetches them in one
// round trip. An announcement is only a hint: it changes no result, and Get reports any error.
package prefetch

import (
	"iter"

	"kvsh/engine"
)

// A prefetcher is a transaction on a server. A type that wraps a transaction must pass Prefetch on.
type prefetcher interface {
	Prefetch(keys []string)
}

// BatchSize is how many keys to announce at a time. It limits the memory that their values take.
const BatchSize = 500

// Keys announces that some keys of the column family of tx will be read next. That includes keys that will only be written,
// because the guard for secrets reads their old values.
func Keys(tx engine.Tx, keys []string) {
	if p, ok := tx.(prefetcher); ok && len(keys) > 1 {
		p.Prefetch(keys)
	}
}

// All is like slices.All, but announces each batch of keys before it yields them.
func All(tx engine.Tx, keys []string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for i, key := range keys {
			if i%BatchSize == 0 {
				Keys(tx, keys[i:min(i+BatchSize, len(keys))])
			}
			if !yield(i, key) {
				return
			}
		}
	}
}
