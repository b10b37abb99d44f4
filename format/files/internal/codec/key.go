package codec

import (
	"hash/maphash"
	"sync"
)

// JoinKey appends to dst a composite key that consists of the cells separated by colons. Colons and
// backslashes within a cell are escaped with a backslash, so different cells never produce the same
// key. For example, the cells eu and 10:30 become eu:10\:30.
func JoinKey(dst []byte, cells [][]byte) []byte {
	for i, cell := range cells {
		if i > 0 {
			dst = append(dst, ':')
		}
		for _, c := range cell {
			if c == ':' || c == '\\' {
				dst = append(dst, '\\')
			}
			dst = append(dst, c)
		}
	}
	return dst
}

// A KeyHash is a fixed-size hash of a key and its column family. At 128 bits, collisions do not occur in practice.
type KeyHash [2]uint64

// hashSeeds returns a random seed for each half of a KeyHash.
var hashSeeds = sync.OnceValue(func() [2]maphash.Seed { return [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()} })

// HashKey returns the hash of a key in a column family. The seeds are random, so hashes can be
// compared only within one process.
func HashKey(family string, key []byte) (h KeyHash) {
	for i, seed := range hashSeeds() {
		// Without the factor, key a in family b would have the same hash as key b in family a.
		h[i] = maphash.Bytes(seed, key) + 3*maphash.String(seed, family)
	}
	return h
}
