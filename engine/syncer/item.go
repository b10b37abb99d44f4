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

// syncFamily holds the notes, the watermark and the checkpoints.
const syncFamily = history.SyncFamily

// A keyRef identifies a user's key by the key of its note.
type keyRef struct {
	id   string // the key of the note in syncFamily
	name string // family, NUL and key if id is a hash; may be empty until the note has been read
}

// refOf returns the reference to a key, given as family, NUL and key. If that name is too long to be part of the note's key,
// the id is a hash, and the note's value holds the name.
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

// isNoteID reports whether a key in syncFamily holds a note, rather than the watermark or a checkpoint.
func isNoteID(id string) bool { return strings.HasPrefix(id, "=") || strings.HasPrefix(id, "#") }

// A keyNote is a note together with its key.
type keyNote struct {
	keyRef
	note
	noteRev engine.Rev // the revision that stored the note; never sent
}

func compareID(n keyNote, id string) int { return strings.Compare(n.id, id) }

// An item is a write as it travels from one store to another.
type item struct {
	keyNote
	value   []byte
	noValue bool   // the sender has no value for the write: it is a tombstone, or the value has expired and was dropped
	author  string // empty if unknown

	authorRev engine.Rev // the revision whose commit names the author; never sent. See findAuthorRev
}

// exists reports whether the item has a value that has not expired at now.
func (x *item) exists(now int64) bool { return !x.noValue && x.isLive(now) }

const noteHeaderSize = 17

// encode returns the note as it is stored. Integers are big-endian. The notes of release 0.1.0 end after the name.
//
//	offset  size  field
//	0       8     stamp
//	8       8     tag
//	16      1     1 for a tombstone, otherwise 0
//	17      -     if the id is a hash: family, NUL, key. Otherwise a packedLineage, which older releases skip
//	-       -     trailer of uvarints: rev (0 for the revision of the note itself), expires, seen, lost.
//	              Trailing zeros are left out
//	-1      1     size of the trailer in bytes
func (n *keyNote) encode() []byte {
	b := make([]byte, noteHeaderSize, 48)
	binary.BigEndian.PutUint64(b, uint64(n.stamp))
	binary.BigEndian.PutUint64(b[8:], n.tag)
	if n.deleted {
		b[16] = 1
	}
	if n.isHashed() {
		b = append(b, n.name...)
	} else {
		b = append(b, n.lineage...)
	}
	trailerStart, trailerEnd := len(b), len(b)
	for _, field := range []uint64{uint64(n.rev), uint64(n.expires), uint64(n.seen), uint64(n.lost)} {
		b = binary.AppendUvarint(b, field)
		if field != 0 {
			trailerEnd = len(b)
		}
	}
	return append(b[:trailerEnd], byte(trailerEnd-trailerStart))
}

// decodeNote decodes an entry of syncFamily. If the entry holds no note, the result has the zero note.
func decodeNote(e *engine.Entry) keyNote {
	n := keyNote{keyRef: keyRef{id: e.Key}}
	if len(e.Value) < noteHeaderSize || e.Deleted {
		return n
	}
	header, body := e.Value[:noteHeaderSize], e.Value[noteHeaderSize:]
	n.noteRev = e.Rev
	n.stamp = engine.Stamp(binary.BigEndian.Uint64(header)) & timeMask
	n.tag = binary.BigEndian.Uint64(header[8:])
	n.deleted = header[16] == 1

	hasNoTrailer := len(body) == 0
	if n.isHashed() && len(body) > 0 {
		n.name = string(body)
		hasNoTrailer = refOf(n.name).id == n.id
	}
	if hasNoTrailer { // release 0.1.0 did not record what the writer had seen, so assume every earlier write
		n.rev, n.seen = e.Rev, n.stamp-1
		return n
	}

	trailerEnd := len(body) - 1
	trailerStart := max(trailerEnd-int(body[trailerEnd]), 0)
	if n.isHashed() {
		n.name = n.name[:trailerStart]
	} else {
		n.lineage = packedLineage(body[:trailerStart])
	}
	trailer := body[trailerStart:trailerEnd]
	var fields [4]uint64
	for i := 0; i < len(fields) && len(trailer) > 0; i++ {
		field, size := binary.Uvarint(trailer)
		fields[i] = field
		trailer = trailer[max(size, 1):]
	}
	n.rev = cmp.Or(engine.Rev(fields[0]), e.Rev)
	n.expires = int64(fields[1])
	n.seen = engine.Stamp(fields[2])
	n.lost = engine.Stamp(fields[3])
	return n
}

// retentionMargin is added to the lifetime of a tombstone's note, so that one copy does not send another a note that the
// other has just dropped.
const retentionMargin = 30 * 24 * time.Hour

// lastDate is the end of the year 9999, in Unix milliseconds. A Redis client can set a later
// expiry, and the key keeps it. But the record of a conflict cannot hold such a time in JSON, and
// adding the retention to it may overflow.
const lastDate = 253402300799999

// retentionOf returns how long a store with the setting history.keep remembers tombstones and conflicts.
func retentionOf(keep time.Duration) time.Duration {
	return min(max(keep, history.KeepEnds), setting.Forever-retentionMargin)
}

// asWrite returns the write that stores the note. The note of a tombstone or an expiring value expires too, after
// history.KeepEnds or keep, whichever is longer. That period starts at the latest of the times involved, so that a wrong
// clock cannot shorten it.
func (n *keyNote) asWrite(now time.Time, keep time.Duration) engine.Write {
	w := engine.Write{Family: syncFamily, Key: n.id, Value: n.encode()}
	if n.deleted || n.expires != 0 {
		start := max(now.UnixMilli(), min(n.expires, lastDate), n.stamp.Time().UnixMilli())
		w.Expires = time.UnixMilli(start).Add(retentionOf(keep) + retentionMargin)
	}
	return w
}
