// Package digest sums up the keys of a state in a few bytes, so that a repair can compare its
// result with what the database had. It knows nothing of how a repair works out its losses, so that
// the two cannot share a mistake.
//
// A digest is the number of keys at one revision, and the sum of a 64-bit hash of each key's
// family, name, revision and commit timestamp. Values are not hashed. Because it is a sum, it can
// be updated one key at a time. It is stored in MANIFEST, as the hidden setting "digest", together
// with the ID of this copy of the database. It is kept up to date as follows:
//
//   - A commit, a read or a merge of tables leaves the digest alone.
//   - A flush adds each key's new version and subtracts its old one, see [Advance]. It reads only
//     keys, and normally spends at most 50 ms for every 1,024 versions. It stores unfinished work
//     as digest.next, and later commits continue that work for 50 ms each.
//   - The commands restore, receive, forget, repair and compact compute the digest from all keys.
//   - A flush that meets damage leaves the digest at its revision. The next flush catches up, unless
//     that means reading more than 1,048,576 flushed versions.
//   - A database that releases up to 1.3.0 wrote last has no digest, or one that is behind or has
//     another copy ID. A digest with another copy ID is ignored.
//   - On a full disk, compact drops the digest if MANIFEST has no room to grow.
//
// A digest that is behind is still true of its revision. It can show that a repair has lost keys,
// but cannot confirm that the result is complete.
package digest

import (
	"bytes"
	"context"
	"encoding/binary"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
)

// A Digest summarizes which keys exist at a revision, and which commit wrote each. The zero Digest describes revision 0.
//
// It leaves out keys with an expiry, because a merge drops them without a commit. It also leaves out the reserved families, because
// snapshots and repairs rewrite sync metadata.
type Digest struct {
	Rev  engine.Rev
	Keys int64
	Sum  uint64 // the sum of the hashes of the keys' versions, modulo 2^64
}

// Add counts v, which must be its key's current version at d.Rev. It ignores a tombstone, and the
// keys that a Digest leaves out.
func (d *Digest) Add(v *table.Version) { d.replace(nil, v) }

// replace adds v in place of an older version of its key, which is nil if there was none.
func (d *Digest) replace(old, v *table.Version) {
	key := hashKey(v.Key)
	if covers(v) {
		d.Keys++
		d.Sum += hashVersion(key, v)
	}
	if old != nil && covers(old) {
		d.Keys--
		d.Sum -= hashVersion(key, old)
	}
}

// covers reports whether a version counts toward a digest.
func covers(v *table.Version) bool { return !v.Deleted && v.Expires == 0 && !IsReserved(v) }

// IsReserved reports whether a version is in a reserved column family, as engine.IsReserved does.
// An internal key begins with its family, so the first byte decides.
func IsReserved(v *table.Version) bool { return v.Key[0] == '.' }

// hashVersion returns the hash that a version adds to a digest, given the hashKey of its key.
//
// Both functions are part of the file format, see kvsh-format(5). A digest with other hash
// functions would have to be stored under another setting.
func hashVersion(keyHash uint64, v *table.Version) uint64 {
	return mix(keyHash ^ (mix(uint64(v.Rev)) + uint64(v.Stamp)))
}

// hashKey hashes an internal key. It reads whole words as little-endian, but the remaining 0 to 7
// bytes as big-endian, as the format specifies.
func hashKey(key []byte) uint64 {
	h := mix(uint64(len(key)))
	for ; len(key) >= 8; key = key[8:] {
		h = mix(h ^ binary.LittleEndian.Uint64(key))
	}
	var rest uint64
	for _, c := range key {
		rest = rest<<8 | uint64(c)
	}
	return mix(h ^ rest)
}

// mix is the finalizer of SplitMix64 (Steele et al., 2014).
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// A Builder computes a digest from a stream of versions. Set Rev, and then call Visit in the order
// of a table.Source: by key, and newest first.
type Builder struct {
	Digest
	key []byte // the last key that was added, whose older versions are skipped
}

// Visit adds v if it is the newest version of its key up to b.Rev. It does not keep v.
func (b *Builder) Visit(v *table.Version) {
	if v.Rev > b.Rev || bytes.Equal(v.Key, b.key) {
		return
	}
	b.key = append(b.key[:0], v.Key...)
	b.Add(v)
}

// Of computes the digest of revision at from all versions in src, which it closes. src may leave
// out the values.
func Of(ctx context.Context, src table.Source, at engine.Rev) (Digest, error) {
	b := Builder{Rev: at}
	err := table.Each(ctx, src, func(v *table.Version) error {
		b.Visit(v)
		return nil
	})
	return b.Digest, err
}

// OfTables computes the digest of a revision from the tables of a database.
func OfTables(ctx context.Context, b *view.Base, at engine.Rev) (Digest, error) {
	return Of(ctx, tablesAfter(b, 0).Source(table.Query{KeysOnly: true}), at)
}

// tablesAfter selects the tables that have versions after a revision.
func tablesAfter(b *view.Base, rev engine.Rev) *view.Selection {
	return b.Select(func(line *manifest.TableLine) bool { return line.MaxRev > rev })
}
