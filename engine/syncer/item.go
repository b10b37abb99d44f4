package syncer

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/setting"
)

// For each key of the user, a synced store keeps one entry of sync metadata, which describes the
// latest write of that key (see the type metadata). This file defines how such an entry is named,
// how it is encoded, and how long it is kept. The types build on each other:
//
//	keyRef          names a key and its metadata entry
//	keyedMetadata   adds the metadata
//	item            adds the value and the author, for sending the write to another store

// syncFamily holds the sync metadata, the sync watermark and the checkpoints.
const syncFamily = history.SyncFamily

// watermarkKey is the key in syncFamily that holds the sync watermark, the revision up to which
// every write has metadata.
const watermarkKey = history.NotedKey

// minRetention is the least time for which a store remembers that a key was deleted or has expired.
// It is one year.
const minRetention = history.KeepEnds

// A keyRef identifies a user's key by its metadata id, which is the key in syncFamily that holds
// its sync metadata. For example, the key "k" in the family "f" has the id "=f\x00k".
type keyRef struct {
	id   string // the key of the metadata in syncFamily
	name string // family, NUL and key if id is a hash; may be empty until the metadata has been read
}

// refOf returns the reference to a key, given as family, NUL and key. If that name is too long to
// be part of the id, the id is a hash, and the stored metadata holds the name.
func refOf(name string) keyRef {
	if len(name) < engine.MaxKeySize {
		return keyRef{id: "=" + name}
	}
	sum := sha256.Sum256([]byte("=" + name))
	return keyRef{id: "#" + string(sum[:]), name: name}
}

// split returns the family and the key.
func (r keyRef) split() (family, key string) {
	name, ok := strings.CutPrefix(r.id, "=")
	if !ok {
		name = r.name
	}
	family, key, _ = strings.Cut(name, "\x00")
	return family, key
}

func (r keyRef) keyName() KeyName {
	family, key := r.split()
	return KeyName{Family: family, Key: key}
}

// clone returns a reference that stays valid after the scan that yielded r has moved on.
func (r keyRef) clone() keyRef { return keyRef{id: strings.Clone(r.id), name: r.name} }

func (r keyRef) isHashed() bool { return r.id[0] == '#' }

// isMetadataID reports whether a key in syncFamily holds the metadata of a key, rather than the
// sync watermark or a checkpoint.
func isMetadataID(id string) bool { return strings.HasPrefix(id, "=") || strings.HasPrefix(id, "#") }

// A keyedMetadata is one metadata entry: the sync metadata of a key, together with that key.
type keyedMetadata struct {
	keyRef
	metadata
	metadataRev engine.Rev // the revision that stored the metadata; never sent
}

func compareID(meta keyedMetadata, id string) int { return strings.Compare(meta.id, id) }

// An item is a write as it travels from one store to another.
type item struct {
	keyedMetadata
	value   []byte
	noValue bool   // the sender has no value for the write: it is a tombstone, or the value has expired and was dropped
	author  string // empty if unknown

	// isEvent means that the receiver must write the value even if it has an equal one, because the
	// write itself matters, as when a job is queued again. The sender sets it unless it has merged
	// the write without writing the value, and a full comparison clears it.
	isEvent bool

	authorRev engine.Rev // the revision whose commit names the author; never sent. See findAuthorRev
}

// exists reports whether the item has a value that has not expired at now.
func (x *item) exists(now int64) bool { return !x.noValue && x.isLive(now) }

// metadataHeaderSize is the size of the fields with fixed offsets; see encode.
const metadataHeaderSize = 17

// encode returns the metadata as it is stored. Integers are big-endian. The entries of release
// 0.1.0 end after the name.
//
//	offset  size  field
//	0       8     stamp
//	8       8     tieBreaker
//	16      1     1 for a tombstone, otherwise 0
//	17      -     if the id is a hash: family, NUL, key. Otherwise a packedVector, which 0.2.0 did not store
//	-       -     trailer of uvarints: rev (0 for the revision of the entry itself), expires, priorStamp, destroyedStamp,
//	              and increment, which 2.0.0 did not store. Trailing zeros are left out
//	-1      1     size of the trailer in bytes
func (meta *keyedMetadata) encode() []byte {
	b := make([]byte, metadataHeaderSize, 48)
	binary.BigEndian.PutUint64(b, uint64(meta.stamp))
	binary.BigEndian.PutUint64(b[8:], meta.tieBreaker)
	if meta.deleted {
		b[16] = 1
	}
	if meta.isHashed() {
		b = append(b, meta.name...)
	} else {
		b = append(b, meta.vector...)
	}

	trailerStart, trailerEnd := len(b), len(b)
	fields := []uint64{uint64(meta.rev), uint64(meta.expires), uint64(meta.priorStamp), uint64(meta.destroyedStamp), uint64(meta.increment)}
	for _, field := range fields {
		b = binary.AppendUvarint(b, field)
		if field != 0 {
			trailerEnd = len(b)
		}
	}
	return append(b[:trailerEnd], byte(trailerEnd-trailerStart))
}

// decodeMetadata decodes an entry of syncFamily. If the entry holds no metadata, the result has
// only the id.
func decodeMetadata(e *engine.Entry) keyedMetadata {
	meta := keyedMetadata{id: e.Key}
	if len(e.Value) < metadataHeaderSize || e.Deleted {
		return meta
	}

	header, body := e.Value[:metadataHeaderSize], e.Value[metadataHeaderSize:]
	meta.metadataRev = e.Rev
	meta.stamp = engine.Stamp(binary.BigEndian.Uint64(header)) & timeMask
	meta.tieBreaker = binary.BigEndian.Uint64(header[8:])
	meta.deleted = header[16] == 1

	// An entry of release 0.1.0 has no trailer. Its body is empty or, for a hashed id, is exactly
	// the name that has this hash.
	hasNoTrailer := len(body) == 0
	if meta.isHashed() && len(body) > 0 {
		meta.name = string(body)
		hasNoTrailer = refOf(meta.name).id == meta.id
	}
	if hasNoTrailer {
		// That release did not record what the writer had seen, so assume every earlier write.
		meta.rev, meta.priorStamp = e.Rev, meta.stamp-1
		return meta
	}

	trailerEnd := len(body) - 1
	trailerStart := max(trailerEnd-int(body[trailerEnd]), 0)
	if meta.isHashed() {
		meta.name = meta.name[:trailerStart]
	} else {
		meta.vector = packedVector(body[:trailerStart])
	}

	// The fields that encode has left out stay zero. A malformed uvarint skips one byte.
	trailer := body[trailerStart:trailerEnd]
	var fields [5]uint64
	for i := 0; i < len(fields) && len(trailer) > 0; i++ {
		field, size := binary.Uvarint(trailer)
		fields[i] = field
		trailer = trailer[max(size, 1):]
	}
	meta.rev = cmp.Or(engine.Rev(fields[0]), e.Rev)
	meta.expires = int64(fields[1])
	meta.priorStamp = engine.Stamp(fields[2])
	meta.destroyedStamp = engine.Stamp(fields[3])
	meta.increment = history.IncrementID(fields[4])
	return meta
}

// retentionMargin is added to the lifetime of a tombstone's metadata, so that one copy does not
// send another an entry that the other has just dropped.
const retentionMargin = 30 * 24 * time.Hour

// lastDate is the end of the year 9999, in Unix milliseconds. A Redis client can set a later
// expiry, and the key keeps it. But the record of a conflict cannot hold such a time in JSON, and
// adding the retention to it may overflow.
const lastDate = 253402300799999

// retentionOf returns how long a store remembers tombstones and conflicts, given its setting
// history.keep. The result leaves room to add retentionMargin without overflow.
func retentionOf(keep time.Duration) time.Duration {
	return min(max(keep, minRetention), setting.Forever-retentionMargin)
}

// asWrite returns the write that stores the metadata. The metadata of a tombstone or an expiring
// value expires too, after retentionOf(keep) plus retentionMargin. That period starts at the latest
// of the times involved, so that it is not cut short if this store's clock is behind the writer's.
func (meta *keyedMetadata) asWrite(now time.Time, keep time.Duration) engine.Write {
	w := engine.Write{Family: syncFamily, Key: meta.id, Value: meta.encode()}
	if meta.deleted || meta.expires != 0 {
		start := max(now.UnixMilli(), min(meta.expires, lastDate), meta.stamp.Time().UnixMilli())
		w.Expires = time.UnixMilli(start).Add(retentionOf(keep) + retentionMargin)
	}
	return w
}
