// Package prefetch lets a command announce the keys that it is about to read, so that a store on a server fetches them in one
// round trip. An announcement is only a hint: it changes no result, and Get reports any error.
//
// Other programs should not use this package.
package prefetch

import (
	"iter"
	"slices"

	"kvsh/engine"
)

// A Tx is a transaction that can fetch keys ahead, as one on a server does. A type that wraps a
// transaction must forward Prefetch to it.
type Tx interface {
	Prefetch(keys []string)
}

// BatchSize is how many keys to collect for one announcement. The store itself limits how many bytes it fetches ahead.
const BatchSize = 500

// Keys announces that some keys of the column family of tx will be read next. Announce keys that
// will only be written too, because package dbconn reads their old values to keep plain text from
// replacing a secret. A single key only accompanies the first read of the transaction, which may be
// in another family. Keys does nothing if tx is not a Tx.
func Keys(tx engine.Tx, keys []string) {
	if p, ok := tx.(Tx); ok && len(keys) > 0 {
		p.Prefetch(keys)
	}
}

// All is like slices.All, but announces the keys first.
func All(tx engine.Tx, keys []string) iter.Seq2[int, string] {
	Keys(tx, keys)
	return slices.All(keys)
}
