package log

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

func FuzzMark(f *testing.F) {
	m := Mark{Copy: 7, Pos: Position{Rev: 9, Segment: 1, Offset: 500, Sum: 3, Stamp: 5}, Durable: 8, Generation: 2}
	raw := m.Encode()
	f.Add(raw[:])
	f.Fuzz(func(t *testing.T, data []byte) {
		data = bytes.Clone(data)
		if len(data) == MarkSize {
			copy(data, markMagic)
			binary.LittleEndian.PutUint32(data[96:], crc32.ChecksumIEEE(data[:96]))
		}
		m, reason := DecodeMark(data)
		if reason != "" {
			return
		}
		b := m.Encode()
		if again, reason := DecodeMark(b[:]); reason != "" || (again.Pos.Sum != m.Pos.Sum && !m.Pos.NoSum) {
			t.Fatalf("%+v encodes and decodes to %+v, %s", m, again, reason)
		}
	})
}

// forgeSegment changes the records of a segment so that their revisions and checksums are correct.
// It stops at the first one that is cut off. Otherwise Scan would reject nearly every input.
func forgeSegment(data []byte) {
	prev, le := uint32(0), binary.LittleEndian
	for rev := uint64(1); ; rev++ {
		n, length, _, err := parseFrame(data[:min(len(data), 10)])
		if err != nil || n+length > len(data) {
			return
		}
		rec := data[n : n+length]
		copy(rec, recordMagic)
		rec[2], rec[3] = recordVersion, rec[3]&FlagAllDurable
		le.PutUint64(rec[4:], rev)
		le.PutUint32(rec[28:], prev)
		prev = crc32.ChecksumIEEE(rec[:length-4])
		le.PutUint32(rec[length-4:], prev)
		data = data[n+length:]
	}
}

func FuzzSegment(f *testing.F) {
	recs, ops := goldenRecords()
	var all []byte
	for i := range recs {
		b, _ := AppendRecord(nil, &recs[i], ops[i])
		all = AppendFrame(all, b)
	}
	f.Add(all, 0)
	f.Add(all, len(all)/2)
	f.Add(all[:len(all)-1], 0)
	f.Fuzz(func(t *testing.T, data []byte, raw int) {
		data = bytes.Clone(data)
		forgeSegment(data[:len(data)-min(max(raw, 0), len(data))])
		fsys := vfs.NewMemory()
		if err := vfs.WriteNew(fsys, SegmentName(1), data); err != nil {
			t.Fatal(err)
		}
		last, whole := engine.Rev(0), int64(0)
		end, err := Scan(SegmentsIn(fsys, "."), []engine.Rev{1}, Position{}, nil, func(r *Record, at Position) error {
			if r.Rev != last+1 || at.Offset != whole {
				t.Fatalf("revision %d at byte %d after revision %d, which ends at byte %d", r.Rev, at.Offset, last, whole)
			}
			last, whole = r.Rev, at.Offset+FrameSize(r.Size)
			var ops []Operation
			if err := r.Each(func(o *Operation) error { ops = append(ops, *o); return nil }); err != nil {
				return nil // Scan does not check the operations
			}
			again, _ := AppendRecord(nil, r, ops)
			if b := AppendFrame(nil, again); !bytes.Equal(b, data[at.Offset:whole]) {
				t.Fatalf("revision %d is %x and encodes to %x", r.Rev, data[at.Offset:whole], b)
			}
			return nil
		})
		var bad *BadPlace
		if (err == nil && whole != int64(len(data))) || (err != nil && !errors.As(err, &bad)) || end.Rev != last {
			t.Fatalf("scan of %d bytes ended at byte %d, revision %d of %d, with %v", len(data), whole, end.Rev, last, err)
		}
		searchRecord(data, 0, func(*Record) bool { return false })
		checkCountAgreesWithSalvage(t, data)
	})
}

func checkCountAgreesWithSalvage(t *testing.T, data []byte) {
	fragments := Salvage(data)
	wantCount, wantRest, wantCutShort := len(fragments), 0, false
	if i := slices.IndexFunc(fragments, func(f Fragment) bool { return f.Bad != "" }); i >= 0 {
		bad := fragments[i]
		hasHeader := bad.Readable > bad.Offset
		wantCount, wantRest, wantCutShort = i, len(data)-int(bad.Offset), bad.Truncated && hasHeader
	}

	count, rest := CountRecords(data)
	if count != wantCount || len(rest) != wantRest || IsCutShort(rest) != wantCutShort {
		t.Fatalf("CountRecords = %d and %d bytes, cut short: %t, want %d, %d, %t",
			count, len(rest), IsCutShort(rest), wantCount, wantRest, wantCutShort)
	}
}
