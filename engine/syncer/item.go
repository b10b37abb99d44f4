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

// family has the notes of this package.
const family = history.SyncFamily

// A copy remembers for history.KeepEnds how a key has ended, or for history.keep if that is longer. keepLonger is added to the
// expiry of the note, so that the copies do not tell each other about a note that one of them has just dropped.
const keepLonger = 30 * 24 * time.Hour

// An item is a note with its key, and in some calls the value too.
type item struct {
	id   string // key of the note
	name string // family, NUL and key, if the id does not have them
	note
	value  []byte
	author string // of the write, if it is known
	gone   bool   // the store has no value: it was deleted, or has expired and is removed

	noteRev   engine.Rev // the transaction that stored the note
	authorRev engine.Rev // the transaction that names the author; see findAuthorRev

	contested bool // in a request to read: the write may be part of a conflict, so its author is needed
}

// split returns the family and the key.
func (x *item) split() (f, key string) {
	name, ok := strings.CutPrefix(x.id, "=")
	if !ok {
		name = x.name
	}
	f, key, _ = strings.Cut(name, "\x00")
	return f, key
}

// itemOf returns the item of a key that knows nothing yet. If the name is too long for the key of a note, a note has a hash of
// it as its key, and the name in its value.
func itemOf(name string) item {
	if len(name) < engine.MaxKeySize {
		return item{id: "=" + name}
	}
	sum := sha256.Sum256([]byte("=" + name))
	return item{id: "#" + string(sum[:]), name: name}
}

// isNote reports whether a key of the family is that of a note. Other keys there have positions.
func isNote(id string) bool { return strings.HasPrefix(id, "=") || strings.HasPrefix(id, "#") }

// The value of a note. Integers are big-endian. Notes of older versions end after the name.
//
//	offset  size  field
//	0       8     stamp
//	8       8     tag
//	16      1     1 if the write was a delete, else 0
//	17      -     family, NUL, key; only if that is too long for the key of the note. Otherwise a packedLineage,
//	              which older releases skip
//	-       -     uvarints: revision of the write, or 0 for that of the note; expiry; the version that the writer had
//	              seen; the version that the store had lost before. Zeros at the end are left out
//	-1      1     number of bytes of the uvarints
func (x *item) encode() []byte {
	b := make([]byte, 17, 48)
	binary.BigEndian.PutUint64(b, uint64(x.stamp))
	binary.BigEndian.PutUint64(b[8:], x.tag)
	if x.deleted {
		b[16] = 1
	}
	if x.id[0] == '#' {
		b = append(b, x.name...)
	} else {
		b = append(b, x.lineage...)
	}
	begin, end := len(b), len(b)
	for _, n := range []uint64{uint64(x.of), uint64(x.expires), uint64(x.base), uint64(x.lost)} {
		if b = binary.AppendUvarint(b, n); n != 0 {
			end = len(b)
		}
	}
	return append(b[:end], byte(end-begin))
}

// parse reads the note in an entry of the family. If there is none, the note knows nothing.
func parse(e *engine.Entry) (x item) {
	x.id = e.Key
	b := e.Value
	if len(b) < 17 || e.Deleted {
		return x
	}
	x.stamp, x.tag, x.deleted = engine.Stamp(binary.BigEndian.Uint64(b))&wall, binary.BigEndian.Uint64(b[8:]), b[16] == 1
	x.noteRev = e.Rev
	x.of, x.base = e.Rev, x.stamp-1 // an older version does not say what the writer had seen
	if b = b[17:]; e.Key[0] == '#' {
		x.name = string(b)
	}
	if len(b) == 0 || x.name != "" && itemOf(x.name).id == x.id {
		return x
	}
	at := max(len(b)-1-int(b[len(b)-1]), 0)
	if x.name != "" {
		x.name = x.name[:at]
	} else {
		x.lineage = packedLineage(b[:at])
	}
	var rest [4]uint64
	for i, b := 0, b[at:len(b)-1]; i < len(rest) && len(b) > 0; i++ {
		n := 0
		rest[i], n = binary.Uvarint(b)
		b = b[max(n, 1):]
	}
	x.of, x.expires = cmp.Or(engine.Rev(rest[0]), e.Rev), int64(rest[1])
	x.base, x.lost = engine.Stamp(rest[2]), engine.Stamp(rest[3])
	return x
}

// write returns the write of the note. The note of a key that has ended, or will, expires after a year or more, even if a
// clock was wrong.
func (x *item) write(now time.Time, keep time.Duration) engine.Write {
	w := engine.Write{Family: family, Key: x.id, Value: x.encode()}
	if x.deleted || x.expires != 0 {
		end := max(now.UnixMilli(), x.expires, x.stamp.Time().UnixMilli())
		w.Expires = time.UnixMilli(end).Add(min(max(keep, history.KeepEnds), setting.Forever-keepLonger) + keepLonger)
	}
	return w
}
