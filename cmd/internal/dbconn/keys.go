package dbconn

import (
	"bytes"
	"errors"
	"iter"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/remote/prefetch"
	"kvsh/format/secret"
)

// A QueuedKey is a key together with its column family, typically one that the open transaction
// sets or deletes.
type QueuedKey struct{ Family, Key string }

// A Secret describes a write of an encrypted value, whose plain text package erasure looks for.
type Secret struct {
	QueuedKey
	Sum   secret.Sum // of the ciphertext
	Text  secret.TextSums
	IsNew bool // the key did not have this secret already

	// Ciphertext is set in place of Text for a copied secret, which is decrypted only on demand.
	Ciphertext []byte
}

// A keySet is a set of keys that takes little memory, because a transaction may have millions.
type keySet struct{ keys table.WriteBuffer }

func (s *keySet) add(family, key string) {
	if s.has(family, key) {
		return
	}
	var space [128]byte
	s.keys.Put(&table.Version{Key: table.AppendKey(space[:0], family, key)})
}

func (s *keySet) has(family, key string) bool {
	var space [128]byte
	return s.keys.Get(table.AppendKey(space[:0], family, key), new(table.Version))
}

// sorted returns the keys, sorted by family and key.
func (s *keySet) sorted() (keys []QueuedKey) {
	for all := s.keys.Source(); all.Next(); {
		family, key := table.SplitKey(all.Cur().Key)
		keys = append(keys, QueuedKey{string(family), string(key)})
	}
	return keys
}

// Prefetched iterates over keys, and announces them in batches to each of txs before it yields
// them, so that a server can fetch a batch in one round trip (see package prefetch). A batch has
// only one column family, so the keys of a family should be adjacent.
func Prefetched(keys []QueuedKey, txs ...engine.Tx) iter.Seq2[int, QueuedKey] {
	return func(yield func(int, QueuedKey) bool) {
		announced := 0 // the number of keys that have been announced
		for i, k := range keys {
			if i == announced {
				batch := firstBatch(keys[i:])
				for _, tx := range txs {
					prefetch.Keys(tx.In(k.Family), batch)
				}
				announced += len(batch)
			}
			if !yield(i, k) {
				return
			}
		}
	}
}

// firstBatch returns the leading keys that are in the same column family, up to prefetch.BatchSize.
func firstBatch(keys []QueuedKey) (batch []string) {
	for _, k := range keys {
		if k.Family != keys[0].Family || len(batch) == prefetch.BatchSize {
			break
		}
		batch = append(batch, k.Key)
	}
	return batch
}

// EntryOrNil returns the entry of a key, or nil if the key does not exist.
func EntryOrNil(tx engine.Tx, key string) (*engine.Entry, error) {
	e, err := tx.Get(key)
	if errors.Is(err, engine.ErrNotFound) {
		return nil, nil
	}
	return &e, err
}

// SameEntry reports whether two results of EntryOrNil have the same value and expiry.
func SameEntry(a, b *engine.Entry) bool {
	if a == nil || b == nil {
		return a == b
	}
	return bytes.Equal(a.Value, b.Value) && a.Expires.Equal(b.Expires)
}
