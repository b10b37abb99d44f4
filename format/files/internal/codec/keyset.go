package codec

import (
	"hash/maphash"
	"sync"
)

// A keyHash is a fixed-size hash of a key and its column family. At 128 bits, collisions do not occur in practice.
type keyHash [2]uint64

var hashSeeds = sync.OnceValue(func() [2]maphash.Seed { return [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()} })

func hashKey(family string, key []byte) (h keyHash) {
	for i, seed := range hashSeeds() {
		// Without the factor, key a in family b would have the same hash as key b in family a.
		h[i] = maphash.Bytes(seed, key) + 3*maphash.String(seed, family)
	}
	return h
}

// A KeySet detects duplicate keys. It uses about 50 bytes per key, regardless of the size of the records. The zero value
// is an empty set.
type KeySet struct{ contents map[keyHash]uint64 }

// Add adds the key of a record. It reports whether the key is new, and if not, whether the previous record with that key
// had the same value and expiry.
func (s *KeySet) Add(family string, r *Record) (isNew, isSame bool) {
	if s.contents == nil {
		s.contents = map[keyHash]uint64{}
	}
	key := hashKey(family, r.Key)
	content := maphash.Bytes(hashSeeds()[0], r.Value) + uint64(r.Expires.UnixMilli())
	previous, found := s.contents[key]
	s.contents[key] = content
	return !found, found && previous == content
}
