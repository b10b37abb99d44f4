package history

import (
	"encoding/binary"
	"encoding/hex"
	"math/bits"

	"kvsh/engine"
)

// A Digest identifies the content of a database. Two states have the same digest if they have the
// same keys, values and expiries in the same families. Revisions, history and files do not matter. It
// is very unlikely that different states have the same digest by accident, but an attacker could
// construct such states.
type Digest [16]byte

// String returns the digest in hex.
func (d Digest) String() string { return hex.EncodeToString(d[:]) }

// Hash returns the digest of the state that a transaction reads, and the number of keys. It reads
// the keys and values of all column families except the reserved ones, whose names begin with a
// dot.
//
// The digest is the sum of a 128-bit hash of each entry, modulo 2^128. So the order of the keys
// does not matter.
func Hash(tx engine.Tx) (d Digest, keys int64, err error) {
	families, err := tx.Families()
	if err != nil {
		return d, 0, err
	}

	// Families does not list the default family, whose name is empty.
	var lo, hi uint64
	for _, family := range append([]string{""}, families...) {
		if engine.IsReserved(family) {
			continue
		}
		for e, err := range tx.In(family).Scan(engine.Range{Borrow: true}) {
			if err != nil {
				return d, 0, err
			}
			a, b := hashEntry(family, &e)
			var carry uint64
			lo, carry = bits.Add64(lo, a, 0)
			hi, _ = bits.Add64(hi, b, carry)
			keys++
		}
	}

	binary.BigEndian.PutUint64(d[:], hi)
	binary.BigEndian.PutUint64(d[8:], lo)
	return d, keys, nil
}

// hashEntry returns the low and the high half of the hash of an entry. The hash covers the expiry,
// the family, the key and the value.
func hashEntry(family string, e *engine.Entry) (a, b uint64) {
	var expires uint64
	if !e.Expires.IsZero() {
		expires = uint64(e.Expires.UnixMilli())
	}

	h := hasher{0x9e3779b97f4a7c15, 0xc2b2ae3d27d4eb4f}
	h.number(expires)
	h.bytes(family)
	h.bytes(e.Key)
	h.bytes(string(e.Value))
	h.number(0)
	return h.a, h.b
}

// A hasher holds the 128-bit state of a non-cryptographic hash.
type hasher struct{ a, b uint64 }

// number mixes n into both halves. The mixing step is the folded multiply of Wang Yi's wyhash,
// which XORs the two halves of a 128-bit product.
func (h *hasher) number(n uint64) {
	hi, lo := bits.Mul64(h.a^n, 0xa0761d6478bd642f)
	h.a = hi ^ lo ^ h.b
	hi, lo = bits.Mul64(h.b^n, 0xe7037ed1a0b428db)
	h.b = hi ^ lo ^ bits.RotateLeft64(h.a, 32)
}

// bytes mixes in s as little-endian words of 8 bytes, the last of them padded with zeros. The
// length goes first, so that "ab", "c" and "a", "bc" hash differently.
func (h *hasher) bytes(s string) {
	h.number(uint64(len(s)))
	for ; len(s) >= 8; s = s[8:] {
		h.number(uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 |
			uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56)
	}

	var last uint64
	for i := range len(s) {
		last |= uint64(s[i]) << (8 * i)
	}
	h.number(last)
}
