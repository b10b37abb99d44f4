package log

import (
	"encoding/binary"
	"fmt"

	"kvsh/engine"
)

// The functions in this file decode records that cannot be trusted, such as the torn end of the log
// or a damaged place in it. Check and repair use them to tell the user which transactions and keys
// are affected. They guess where Record.Parse would give up. See record.go for the format.
//
// A record that was cut off inside its third operation becomes this Fragment:
//
//	| length | header | op 1 | op 2 | beginning of op 3 |
//	^        Record   Ops[0] Ops[1] ^ Partial           ^
//	Offset                          Readable            End

// A Fragment is what can be decoded of one record in bytes that may be truncated or damaged. Its slices point into those
// bytes. Unless Bad is empty, no checksum covers them, and any field may be wrong.
type Fragment struct {
	Record             // the header; Rev is 0 if it cannot be read
	Ops    []Operation // the operations that can be read completely

	// Partial is the operation in which the bytes end, with as much of its key and value as is there, or nil.
	Partial *Operation

	hasPartialKey bool // the bytes end inside the key of Partial, so the key is incomplete

	// These are offsets in the data that was given to Salvage.
	Offset   int64 // where the fragment begins
	Readable int64 // where the part that can be decoded ends
	End      int64 // where the fragment ends

	Bad       string // what is wrong; empty for an intact record
	Truncated bool   // the bytes end before the record does

	hasUndecoded bool // some bytes after Readable may be keys or values that are not in Partial
}

// IsCleanCut reports whether f only lacks its end, so that Ops and Partial have every key and value
// in its bytes.
func (f *Fragment) IsCleanCut() bool { return f.Truncated && !f.hasUndecoded }

// Salvage splits a part of a segment into records, and decodes as much of each as it can. Unlike Walk, it does not
// require the records to continue a log.
func Salvage(data []byte) (fragments []Fragment) {
	for offset := 0; offset < len(data); {
		f := salvageFirst(data[offset:])
		f.Offset = int64(offset)
		f.Readable += f.Offset
		f.End += f.Offset
		fragments = append(fragments, f)
		offset = int(f.End)
	}
	return fragments
}

// CountRecords returns the number of intact records at the start of data, and the bytes after them.
// Unlike Salvage, it decodes no operations, so its memory does not grow with a large transaction.
func CountRecords(data []byte) (count int, rest []byte) {
	for {
		rec, size := recordAt(data)
		if rec == nil {
			return count, data
		}
		count++
		data = data[size:]
	}
}

// IsCutShort reports whether data is a record that has its header, but lacks its end.
func IsCutShort(data []byte) bool {
	n, length, _, err := parseFrame(data[:min(len(data), binary.MaxVarintLen64)])
	if err != nil {
		return false
	}
	record := data[n:]
	return beginsLikeRecord(record) && recordHeaderSize <= len(record) && len(record) < length
}

// salvageFirst returns the fragment at the start of data, which is not empty.
func salvageFirst(data []byte) Fragment {
	// If no record begins here, the fragment extends to the next intact record, or to the end.
	n, length, short, err := parseFrame(data[:min(len(data), binary.MaxVarintLen64)])
	if err != nil || !beginsLikeRecord(data[n:]) {
		f := Fragment{Bad: "not a transaction", Truncated: short, End: int64(len(data))}
		if i := searchRecord(data[1:], 0, func(*Record) bool { return true }); i >= 0 {
			f.End = int64(i + 1)
		}
		return f
	}

	// Decode as much as possible without a checksum. If the record proves intact, use the verified
	// header instead.
	end := min(n+length, len(data))
	f := decodeUnverified(data[:end], n)
	f.End, f.Truncated = int64(end), end < n+length
	var verified Record
	if f.Truncated {
		f.Bad = fmt.Sprintf("cut off after %d of %d bytes", end, n+length)
	} else if err := verified.Parse(data[n:end]); err != nil {
		f.Bad, f.Partial = err.Error(), nil
	} else {
		f.Record, f.Readable = verified, f.End
	}
	return f
}

// beginsLikeRecord reports whether b can be the beginning of a record, however short it is.
func beginsLikeRecord(b []byte) bool {
	n := min(len(b), len(recordMagic))
	return string(b[:n]) == recordMagic[:n]
}

// decodeUnverified decodes the record that begins at offset start of frame, up to the first byte
// that makes no sense. It does not verify the checksum. The result's Readable is an offset in
// frame.
func decodeUnverified(frame []byte, start int) (f Fragment) {
	data, le := frame[start:], binary.LittleEndian
	if len(data) < recordHeaderSize {
		return f
	}

	f.Rev = engine.Rev(le.Uint64(data[recordRevAt:]))
	f.Stamp = engine.Stamp(le.Uint64(data[recordStampAt:]))
	f.Origin = le.Uint64(data[recordOriginAt:])
	f.Prev = le.Uint32(data[recordPrevAt:])

	// The author and the message may be cut off, or their lengths may be wrong.
	opsAt := operationsAt(data)
	countAt := opsAt - opCountSize
	messageAt := min(recordHeaderSize+int(data[recordAuthorSizeAt]), len(data))
	f.Author = data[recordHeaderSize:messageAt]
	f.Message = data[messageAt:min(countAt, len(data))]
	if opsAt > len(data) {
		f.Readable = int64(len(frame))
		return f
	}

	f.Count = int(le.Uint32(data[countAt:]))
	rest := data[opsAt:]
	for {
		var o Operation
		n, err := parseOperation(rest, &o)
		if err != nil {
			break
		}
		f.Ops, rest = append(f.Ops, o), rest[n:]
	}

	f.Readable = int64(len(frame) - len(rest))
	if len(f.Ops) < f.Count {
		f.Partial, f.hasPartialKey = partialOperation(rest)
	}
	f.hasUndecoded = f.Partial == nil && !endsBeforeKey(rest)
	return f
}

// endsBeforeKey reports whether b is too short to have any key or value of the operation that it
// begins with.
func endsBeforeKey(b []byte) bool {
	if len(b) < minOpSize {
		return true
	}
	op := Op(b[0])
	isKnown := op == OpSet || op == OpDelete || op == OpSetExpiring || op == OpIngest
	return isKnown && len(b) <= OpSize(op, int(b[1]), 0, 0)
}

// partialOperation decodes an operation that extends past the end of b. It returns nil if the kind
// is not a set or a delete, or if b ends before the first byte of the key. hasPartialKey means that
// b ends inside the key.
func partialOperation(b []byte) (_ *Operation, hasPartialKey bool) {
	if len(b) < 2 || (Op(b[0]) != OpSet && Op(b[0]) != OpDelete && Op(b[0]) != OpSetExpiring) {
		return nil, false
	}

	// An operation begins with its kind, the length of the family, the family and the length of
	// the key. The key and the value come last.
	const familyAt = 2
	op, familySize := Op(b[0]), int(b[1])
	familyEnd := familyAt + familySize
	keyAt := OpSize(op, familySize, 0, 0)
	if len(b) <= keyAt {
		return nil, false
	}

	keyEnd := keyAt + int(binary.LittleEndian.Uint16(b[familyEnd:]))
	valueAt := min(keyEnd, len(b))
	return &Operation{Op: op, Family: b[familyAt:familyEnd], Key: b[keyAt:valueAt], Value: b[valueAt:]}, keyEnd > len(b)
}

// GuessOperations decodes as many operations of a damaged record as it can, so that a message can
// name keys. raw is the damaged frame, as in Piece.Raw. The operations may be wrong. Ingests and
// operations with an invalid family name are left out.
func GuessOperations(raw []byte) (ops []Operation) {
	n, _, _, err := parseFrame(raw[:min(len(raw), binary.MaxVarintLen64)])
	if err != nil || !beginsLikeRecord(raw[n:]) {
		return nil
	}

	// The length prefix may be the damaged part, so decode all of raw, whatever the prefix says.
	for _, o := range decodeUnverified(raw, n).Ops {
		if o.Op != OpIngest && engine.CheckFamily(string(o.Family)) == nil {
			ops = append(ops, o)
		}
	}
	return ops
}

// GuessKeys is like GuessOperations, but includes an operation that is cut off inside its value. Use only the keys of the result.
func GuessKeys(raw []byte) []Operation {
	ops := GuessOperations(raw)
	if len(raw) == 0 {
		return ops
	}
	f := salvageFirst(raw)
	hasWholeKey := f.Partial != nil && !f.hasPartialKey && len(f.Partial.Key) > 0
	if hasWholeKey && engine.CheckFamily(string(f.Partial.Family)) == nil {
		ops = append(ops, *f.Partial)
	}
	return ops
}
