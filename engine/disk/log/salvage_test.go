package log

import (
	"bytes"
	"testing"
)

// Wherever a record is cut, Salvage returns exactly the operations that are whole, and the beginning of the next one.
// Only the whole record counts as intact.
func TestSalvageAtEveryCut(t *testing.T) {
	ops := []Operation{
		{Op: OpSet, Key: []byte("a"), Value: []byte("first value")},
		{Op: OpDelete, Key: []byte("deleted")},
		{Op: OpSetExpiring, Family: []byte("f"), Key: []byte("brief"), Value: bytes.Repeat([]byte("v"), 200), Expires: 99},
	}
	rec, _ := AppendRecord(nil, &Record{Rev: 7, Stamp: 9, Author: []byte("jo"), Message: []byte("why")}, ops)
	frame := AppendFrame(nil, rec)
	ends := []int{len(frame) - len(rec) + operationsAt(rec)} // of the header, and then of each operation
	for i, o := range ops {
		ends = append(ends, ends[i]+OpSize(o.Op, len(o.Family), len(o.Key), len(o.Value)))
	}
	for cut := 1; cut <= len(frame); cut++ {
		all := Salvage(append(bytes.Clone(frame), frame[:cut]...))
		if len(all) != 2 || all[0].Bad != "" || all[1].End != int64(len(frame)+cut) {
			t.Fatalf("cut at %d: fragments %+v, want an intact one and the rest", cut, all)
		}
		f, whole := all[1], 0
		for whole < len(ops) && ends[whole+1] <= cut {
			whole++
		}
		if len(f.Ops) != whole || (f.Bad == "") != (cut == len(frame)) {
			t.Fatalf("cut at %d: %d operations and fault %q, want %d", cut, len(f.Ops), f.Bad, whole)
		}
		if cut >= ends[0] && (f.Rev != 7 || string(f.Author) != "jo" || string(f.Message) != "why" || f.Count != len(ops)) {
			t.Errorf("cut at %d: header %+v", cut, f.Record)
		}
		var want []byte // of the key and value of the next operation
		if whole < len(ops) {
			next := ops[whole]
			want = frame[min(cut, ends[whole+1]-len(next.Key)-len(next.Value)):cut]
		}
		var got []byte
		if f.Partial != nil {
			got = append(bytes.Clone(f.Partial.Key), f.Partial.Value...)
		}
		if !bytes.Equal(got, want) {
			t.Errorf("cut at %d: partial operation %q, want %q", cut, got, want)
		}
	}
}

// A wrong bit anywhere never makes a record look intact, and the fragments still cover every byte.
func TestSalvageOfFlippedBit(t *testing.T) {
	rec, _ := AppendRecord(nil, &Record{Rev: 1, Author: []byte("jo")}, []Operation{{Op: OpSet, Key: []byte("k"), Value: []byte("v")}})
	frame := AppendFrame(nil, rec)
	for bit := range 8 * len(frame) {
		damaged := bytes.Clone(frame)
		damaged[bit/8] ^= 1 << (bit % 8)
		end := int64(0)
		for _, f := range Salvage(damaged) {
			if f.Bad == "" || f.Offset != end {
				t.Errorf("bit %d: fragment %+v, want a bad one at %d", bit, f, end)
			}
			end = f.End
		}
		if end != int64(len(frame)) {
			t.Errorf("bit %d: the fragments end at %d, want %d", bit, end, len(frame))
		}
	}
}
