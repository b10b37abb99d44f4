package log

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/table"
)

// Record format, version 1: one committed transaction. Integers are little-endian and of
// fixed width, so that the same record always has the same bytes.
//
//	offset  size  field
//	0       2     magic: 'k' 'v'
//	2       1     version: 1
//	3       1     flags: bit 0, every record before this one was known to be
//	              durable when this one was written; bit 1, a fork; the others are zero
//	4       8     revision, from 1; also the index of the entry in tidwall/wal
//	12      8     stamp: hybrid logical clock, see Stamp
//	20      8     origin: the copy of the database that first made the change
//	28      4     checksum of the previous record; in the first record after a
//	              restore: of the last record that is in the tables, or 0 if
//	              not known
//	32      1     a, length of the author
//	33      2     m, length of the message, 0 to 4096
//	35      a     author: who committed it, usually user@host
//	35+a    m     message: why, in the author's words; often empty
//	35+a+m  4     n, number of operations; 0 if the record replaces one that
//	              was lost or forgotten
//	39+a+m  -     the operations, one after the other
//	end-4   4     CRC-32 (IEEE) of every byte before this field
//
// A fork (see engine.ForkAfter) has no operations. In their place it has 8 bytes with the number of
// revisions that it skips.
//
// An operation writes a key. The operations of a record are sorted by the bytes of the family,
// then of the key. No key occurs twice:
//
//	0       1     1 set, 2 delete, 3 set with expiry
//	1       1     f, length of the family name, 0 to 64
//	2       f     family name; empty is the default family
//	2+f     2     k, length of the key in bytes, 1 to 65535
//	4+f     4     v, length of the value in bytes; not for a delete
//	8+f     8     expiry in Unix milliseconds, 1 or more; only for 3
//	-       k     key
//	-       v     value; not for a delete
//
// Operation 4, ingest, adds a table to the database, whose entries all get this revision. A
// record has either ingests, sorted by table id, or only other operations:
//
//	0       1     4
//	1       8     id of the table
//	9       8     size of its file in bytes
//	17      4     checksum of its footer
//	21      8     number of entries
//
// In a segment, each record is preceded by its length, an unsigned varint in the fewest possible
// bytes. The two together are a frame. A record is never empty and never all zeros, so nobody
// can mistake the zeros at the end of a preallocated file for one.
const (
	recordMagic      = "kv"
	recordVersion    = 1
	recordHeaderSize = 35
	recordMinSize    = recordHeaderSize + 4 + 4

	// maxRecordSize is the largest length of a record that a reader accepts: the largest
	// transaction with its author and message. It limits how much memory a wrong length can
	// allocate.
	maxRecordSize = engine.MaxTxSize + engine.MaxMessageSize + 1<<10

	MaxAuthorSize = 255 // bytes in the author of a record
	ingestSize    = 29  // bytes in an ingest operation
	minOpSize     = 5   // the smallest operation: a delete of a 1-byte key in the default family

	FlagAllDurable = 1 << 0 // every earlier record was durable when this one was written
	flagFork       = 1 << 1 // set in the file if Record.Skipped is not 0
	skippedSize    = 8      // bytes in the body of a fork
)

// The offsets of the fields in the header of a record.
const (
	recordRevAt         = 4
	recordStampAt       = 12
	recordOriginAt      = 20
	recordPrevAt        = 28
	recordAuthorSizeAt  = 32
	recordMessageSizeAt = 33
)

// opCountSize is the size of the field that precedes the operations and holds their number.
const opCountSize = 4

// An Op is the kind of an operation. Its numbers are in files, so they must never change.
type Op uint8

// The operations.
const (
	OpSet         Op = 1
	OpDelete      Op = 2
	OpSetExpiring Op = 3
	OpIngest      Op = 4 // adds a table to the database
)

// An Operation is one change in a record. Its slices point into the record.
type Operation struct {
	Op      Op
	Family  []byte
	Key     []byte
	Value   []byte
	Expires int64     // Unix milliseconds; 0 unless Op is OpSetExpiring
	Table   table.Ref // only for OpIngest
}

// A Record is a decoded transaction. Its slices point into the bytes it was
// decoded from.
type Record struct {
	Flags   byte // FlagAllDurable or 0
	Rev     engine.Rev
	Skipped engine.Rev // how many revisions before Rev are unused; 0 except in a fork
	Stamp   engine.Stamp
	Origin  uint64 // the copy of the database that first made the change
	Prev    uint32 // checksum of the previous record; 0 if not known
	Author  []byte
	Message []byte
	Count   int    // the number of operations
	Body    []byte // the encoded operations, see Each
	Sum     uint32 // checksum of this record
	Size    int    // bytes of the encoded record

	// ops holds the current and the previous operation during Each, so that Each can check their
	// order without allocating.
	ops [2]Operation
}

// DurableBefore reports whether every earlier record was durable when this one
// was written.
func (r *Record) DurableBefore() bool { return r.Flags&FlagAllDurable != 0 }

// RecordOf returns the record of a commit without its operations and its link to the previous
// record.
func RecordOf(c engine.Commit, origin uint64) Record {
	return Record{Rev: c.Rev, Skipped: c.Skipped, Stamp: c.Stamp, Origin: origin, Author: []byte(c.Author), Message: []byte(c.Message)}
}

// Previous returns the revision of the record before r, as engine.Commit.Previous does.
func (r *Record) Previous() engine.Rev { return r.Rev - 1 - r.Skipped }

// OpSize returns how many bytes an operation takes in a record. family, key and value are lengths
// in bytes. The constants are the total size of the operation's fixed-width fields.
func OpSize(op Op, family, key, value int) int {
	switch op {
	case OpDelete:
		return 4 + family + key
	case OpSetExpiring:
		return 16 + family + key + value
	case OpIngest:
		return ingestSize
	}
	return 8 + family + key + value
}

// AppendRecord appends the encoding of r with the given operations, which must be sorted.
// It returns the result and the checksum. It ignores r.Count, r.Body, r.Sum
// and r.Size.
func AppendRecord(dst []byte, r *Record, ops []Operation) ([]byte, uint32) {
	size := recordMinSize + len(r.Author) + len(r.Message)
	for i := range ops {
		size += OpSize(ops[i].Op, len(ops[i].Family), len(ops[i].Key), len(ops[i].Value))
	}

	dst = slices.Grow(dst, size)
	start := len(dst)
	dst = r.appendHeader(dst, len(ops))
	for i := range ops {
		dst = AppendOperation(dst, &ops[i])
	}
	sum := crc32.ChecksumIEEE(dst[start:])
	return binary.LittleEndian.AppendUint32(dst, sum), sum
}

// AppendTo appends the encoding of r with the operations in r.Body.
func (r *Record) AppendTo(dst []byte) []byte {
	start := len(dst)
	dst = append(r.appendHeader(dst, r.Count), r.Body...)
	return binary.LittleEndian.AppendUint32(dst, crc32.ChecksumIEEE(dst[start:]))
}

// Encode returns what AppendTo would append, and the checksum.
func (r *Record) Encode() (data []byte, sum uint32) {
	data = r.AppendTo(make([]byte, 0, recordMinSize+len(r.Author)+len(r.Message)+len(r.Body)))
	return data, binary.LittleEndian.Uint32(data[len(data)-4:])
}

// appendHeader appends everything that comes before the operations.
func (r *Record) appendHeader(dst []byte, count int) []byte {
	le := binary.LittleEndian
	flags := r.Flags
	if r.Skipped > 0 {
		flags |= flagFork
	}
	dst = append(dst, recordMagic...)
	dst = append(dst, recordVersion, flags)
	dst = le.AppendUint64(dst, uint64(r.Rev))
	dst = le.AppendUint64(dst, uint64(r.Stamp))
	dst = le.AppendUint64(dst, r.Origin)
	dst = le.AppendUint32(dst, r.Prev)
	dst = append(dst, byte(len(r.Author)))
	dst = le.AppendUint16(dst, uint16(len(r.Message)))
	dst = append(dst, r.Author...)
	dst = append(dst, r.Message...)
	dst = le.AppendUint32(dst, uint32(count))
	if r.Skipped > 0 {
		dst = le.AppendUint64(dst, uint64(r.Skipped))
	}
	return dst
}

// AppendOperation appends the encoding of one operation.
func AppendOperation(dst []byte, o *Operation) []byte {
	le := binary.LittleEndian
	dst = append(dst, byte(o.Op))
	if o.Op == OpIngest {
		dst = le.AppendUint64(dst, o.Table.ID)
		dst = le.AppendUint64(dst, uint64(o.Table.Size))
		dst = le.AppendUint32(dst, o.Table.Sum)
		return le.AppendUint64(dst, uint64(o.Table.Entries))
	}
	dst = append(dst, byte(len(o.Family)))
	dst = append(dst, o.Family...)
	dst = le.AppendUint16(dst, uint16(len(o.Key)))
	if o.Op != OpDelete {
		dst = le.AppendUint32(dst, uint32(len(o.Value)))
	}
	if o.Op == OpSetExpiring {
		dst = le.AppendUint64(dst, uint64(o.Expires))
	}
	dst = append(dst, o.Key...)
	if o.Op != OpDelete {
		dst = append(dst, o.Value...)
	}
	return dst
}

// IsPlaceholder reports whether a repair has made up the record in place of a lost one. No copy of
// a database has the ID 0, so that origin identifies a placeholder.
func (r *Record) IsPlaceholder() bool { return r.Origin == 0 }

// Ingests reports whether the record adds tables. Such a record has no other operations.
func (r *Record) Ingests() bool { return len(r.Body) > 0 && Op(r.Body[0]) == OpIngest }

// errNewerRecord is the error of Record.Parse for an unknown version. The checksum is correct
// then, so the record is not damaged.
var errNewerRecord = fmt.Errorf("record: %w", engine.ErrNewer)

// Parse decodes data, which holds one record, and verifies its checksum. It does not check the
// operations; Record.Each does. After an error, r must not be used.
func (r *Record) Parse(data []byte) error {
	if len(data) < recordMinSize {
		return fmt.Errorf("%d bytes are too few for a record", len(data))
	}
	if string(data[:2]) != recordMagic {
		return errors.New("not a kvsh record")
	}

	le := binary.LittleEndian
	end := len(data) - 4
	r.Sum = le.Uint32(data[end:])
	if sum := crc32.ChecksumIEEE(data[:end]); sum != r.Sum {
		return fmt.Errorf("checksum mismatch: want %08x, have %08x", r.Sum, sum)
	}
	if data[2] != recordVersion || data[3]&^(FlagAllDurable|flagFork) != 0 {
		return errNewerRecord
	}

	r.Flags = data[3] &^ flagFork
	r.Rev = engine.Rev(le.Uint64(data[recordRevAt:]))
	r.Stamp = engine.Stamp(le.Uint64(data[recordStampAt:]))
	r.Origin = le.Uint64(data[recordOriginAt:])
	r.Prev = le.Uint32(data[recordPrevAt:])

	// The author and the message lie between the fixed header and the number of operations.
	messageAt, countAt := recordHeaderSize+int(data[recordAuthorSizeAt]), operationsAt(data)-opCountSize
	if countAt+opCountSize > end || countAt-messageAt > engine.MaxMessageSize {
		return errors.New("author and message extend past the end of the record")
	}
	r.Author, r.Message = data[recordHeaderSize:messageAt], data[messageAt:countAt]

	r.Body = data[countAt+opCountSize : end]
	n := le.Uint32(data[countAt:])
	if int64(n)*minOpSize > int64(len(r.Body)) {
		return fmt.Errorf("%d operations do not fit into the record", n)
	}
	r.Count = int(n)
	r.Size = len(data)

	r.Skipped = 0
	if data[3]&flagFork != 0 {
		return r.parseFork()
	}
	return nil
}

// parseFork moves the body of a fork to r.Skipped.
func (r *Record) parseFork() error {
	if r.Count != 0 || len(r.Body) != skippedSize {
		return errors.New("a fork has operations")
	}
	r.Skipped, r.Body = engine.Rev(binary.LittleEndian.Uint64(r.Body)), nil
	if r.Skipped == 0 || r.Skipped >= r.Rev {
		return fmt.Errorf("a fork of revision %d cannot skip %d revisions", r.Rev, r.Skipped)
	}
	return nil
}

// operationsAt returns the offset of the first operation of a record, according to the lengths
// in its header. The four bytes before it are the number of operations. For a damaged record
// the offset may be past the end.
func operationsAt(data []byte) int {
	return recordHeaderSize + int(data[recordAuthorSizeAt]) + int(binary.LittleEndian.Uint16(data[recordMessageSizeAt:])) + opCountSize
}

// Each calls f with each operation, until f returns an error, and returns that error. It reuses the
// Operation, so copy it to keep it, and do not call Each on one Record concurrently.
//
// Each returns an *engine.CorruptError if the operations break the format. Parse has verified the
// checksum, so the cause is not damage, but a bug in the program that wrote the record.
func (r *Record) Each(f func(*Operation) error) error {
	bad := func(format string, args ...any) error {
		return &engine.CorruptError{File: Dir, Rev: r.Rev, Reason: fmt.Sprintf(format, args...)}
	}

	b := r.Body
	for i := range r.Count {
		op, before := &r.ops[i%2], &r.ops[(i+1)%2]
		n, err := parseOperation(b, op)
		if err != nil {
			return bad("operation %d: %v", i+1, err)
		}
		b = b[n:]
		if i > 0 && !before.precedes(op) {
			return bad("operation %d: out of order", i+1)
		}
		if err := f(op); err != nil {
			return err
		}
	}
	if len(b) != 0 {
		return bad("%d bytes after the last operation", len(b))
	}
	return nil
}

// precedes reports whether o may come before p in one record.
func (o *Operation) precedes(p *Operation) bool {
	if o.Op == OpIngest || p.Op == OpIngest {
		return o.Op == p.Op && o.Table.ID < p.Table.ID
	}
	if c := bytes.Compare(o.Family, p.Family); c != 0 {
		return c < 0
	}
	return bytes.Compare(o.Key, p.Key) < 0
}

var errShortOperation = errors.New("extends past the end of the record")

// parseOperation decodes the operation at the start of b into o and returns
// its length.
func parseOperation(b []byte, o *Operation) (int, error) {
	le := binary.LittleEndian
	if len(b) < minOpSize {
		return 0, errShortOperation
	}

	*o = Operation{Op: Op(b[0])}
	if o.Op == OpIngest {
		if len(b) < ingestSize {
			return 0, errShortOperation
		}
		size, entries := le.Uint64(b[9:]), le.Uint64(b[21:])
		if size > math.MaxInt64 || entries > math.MaxInt64 {
			return 0, errors.New("size of the table out of range")
		}
		o.Table = table.Ref{ID: le.Uint64(b[1:]), Size: int64(size), Sum: le.Uint32(b[17:]), Entries: int64(entries)}
		return ingestSize, nil
	}
	if o.Op != OpSet && o.Op != OpDelete && o.Op != OpSetExpiring {
		return 0, fmt.Errorf("unknown kind %d", b[0])
	}

	// Read the family and the length of the key. n is the offset of the next field.
	f := int(b[1])
	if f > engine.MaxFamilySize || len(b) < 2+f+2 {
		return 0, errShortOperation
	}
	o.Family = b[2 : 2+f]
	n := 2 + f
	key := int(le.Uint16(b[n:]))
	n += 2
	if key == 0 {
		return 0, errors.New("empty key")
	}

	// Read the optional fields: the length of the value, and the expiry.
	var value int64
	if o.Op != OpDelete {
		if len(b) < n+4 {
			return 0, errShortOperation
		}
		value = int64(le.Uint32(b[n:]))
		n += 4
	}
	if o.Op == OpSetExpiring {
		if len(b) < n+8 {
			return 0, errShortOperation
		}
		o.Expires = int64(le.Uint64(b[n:]))
		n += 8
		if o.Expires <= 0 {
			return 0, errors.New("expiry out of range")
		}
	}

	if value > engine.MaxValueSize || int64(len(b)-n) < int64(key)+value {
		return 0, errShortOperation
	}
	o.Key = b[n : n+key]
	n += key
	if o.Op != OpDelete {
		o.Value = b[n : n+int(value)]
		n += int(value)
	}
	return n, nil
}

// AppendFrame appends a record as it is in a segment: its length, then the record.
func AppendFrame(dst, rec []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(rec))), rec...)
}

// FrameSize returns how many bytes a record of n bytes takes in a segment, with its length.
func FrameSize(n int) int64 {
	size := int64(n) + 1
	for v := uint64(n); v >= 0x80; v >>= 7 {
		size++
	}
	return size
}

// parseFrame decodes the length prefix at the start of b. n is the size of the prefix, and length
// is the size of the record that follows it. parseFrame returns an error for a length that no
// record can have, and for an encoding that is not the shortest. If the error is that b ends inside
// the prefix, short is true.
func parseFrame(b []byte) (n, length int, short bool, err error) {
	v, n := binary.Uvarint(b)
	switch {
	case n == 0 && len(b) < binary.MaxVarintLen64:
		return 0, 0, true, errors.New("cut inside a length")
	case n <= 0 || v > maxRecordSize:
		return 0, 0, false, errors.New("length out of range")
	case v < recordMinSize:
		return 0, 0, false, fmt.Errorf("%d bytes are too few for a record", v)
	case n > 1 && b[n-1] == 0:
		return 0, 0, false, errors.New("the length is encoded in too many bytes")
	}
	return n, int(v), false, nil
}

// OperationOf returns the operation that writes v, a version of a key in a table. The slices of the
// result point into v. It is the inverse of view.VersionOf.
func OperationOf(v *table.Version) Operation {
	op := Operation{Op: OpSet, Value: v.Value, Expires: v.Expires}
	op.Family, op.Key = table.SplitKey(v.Key)
	switch {
	case v.Deleted:
		op.Op = OpDelete
	case v.Expires != 0:
		op.Op = OpSetExpiring
	}
	return op
}
