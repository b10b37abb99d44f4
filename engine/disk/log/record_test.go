package log

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/table"
)

// goldenRecords returns records whose encoding must never change. It is in testdata/record-v1.hex,
// one line for each record.
func goldenRecords() (recs []Record, ops [][]Operation) {
	recs = []Record{
		{Rev: 1, Stamp: 0x0123456789abcdef, Origin: 7, Author: []byte("ada@host"), Message: []byte("why")},
		{Rev: 2, Stamp: 1 << 63, Origin: 1<<64 - 1, Prev: 0xdeadbeef, Flags: FlagAllDurable},
		{Rev: 1 << 40, Stamp: 3, Author: bytes.Repeat([]byte("a"), MaxAuthorSize), Message: bytes.Repeat([]byte("m"), engine.MaxMessageSize)},
	}
	ops = [][]Operation{
		{
			{Op: OpSet, Key: []byte("a"), Value: []byte("1")},
			{Op: OpDelete, Key: []byte("b\x00")},
			{Op: OpSetExpiring, Key: []byte("c"), Value: []byte{}, Expires: 1_700_000_000_123},
			{Op: OpSet, Family: []byte("f"), Key: []byte("a"), Value: []byte("\xff\r\n")},
		},
		{{Op: OpDelete, Family: []byte(strings.Repeat("x", engine.MaxFamilySize)), Key: []byte("k")}},
		{
			{Op: OpIngest, Table: table.Ref{ID: 1, Size: 2, Sum: 3, Entries: 4}},
			{Op: OpIngest, Table: table.Ref{ID: 9, Size: 1 << 40, Sum: 1<<32 - 1, Entries: 10_000_000}},
		},
	}
	return recs, ops
}

// The encoding of version 1 never changes.
func TestRecordGolden(t *testing.T) {
	recs, ops := goldenRecords()
	var got strings.Builder
	for i := range recs {
		data, _ := AppendRecord(nil, &recs[i], ops[i])
		got.WriteString(hex.EncodeToString(data) + "\n")
	}
	path := filepath.Join("testdata", "record-v1.hex")
	if os.Getenv("KVSH_GOLDEN") != "" {
		if err := os.WriteFile(path, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got.String() != string(want) {
		t.Errorf("records are\n%swant\n%s", got.String(), want)
	}
}

// A record decodes to what was encoded.
func TestRecordRoundTrip(t *testing.T) {
	recs, ops := goldenRecords()
	for i := range recs {
		data, sum := AppendRecord(nil, &recs[i], ops[i])
		var r Record
		if err := r.Parse(data); err != nil {
			t.Fatalf("Parse(%d) = %v", i, err)
		}
		if want := &recs[i]; r.Rev != want.Rev || r.Stamp != want.Stamp || r.Origin != want.Origin || r.Prev != want.Prev ||
			r.Flags != want.Flags || !bytes.Equal(r.Author, want.Author) || !bytes.Equal(r.Message, want.Message) || r.Sum != sum || r.Count != len(ops[i]) || r.Size != len(data) {
			t.Errorf("Parse(%d) = %+v, want %+v", i, r, *want)
		}
		n := 0
		err := r.Each(func(o *Operation) error {
			want := &ops[i][n]
			if o.Op != want.Op || !bytes.Equal(o.Family, want.Family) || !bytes.Equal(o.Key, want.Key) ||
				!bytes.Equal(o.Value, want.Value) || o.Expires != want.Expires || o.Table != want.Table {
				t.Errorf("operation %d of %d = %+v, want %+v", n, i, o, want)
			}
			size := OpSize(o.Op, len(o.Family), len(o.Key), len(o.Value))
			if got := len(AppendOperation(nil, o)); got != size {
				t.Errorf("OpSize(%+v) = %d, it takes %d bytes", o, size, got)
			}
			n++
			return nil
		})
		if err != nil || n != len(ops[i]) {
			t.Errorf("Each(%d) = %d operations, %v, want %d", i, n, err, len(ops[i]))
		}
	}
}

func TestForkRecord(t *testing.T) {
	data, _ := (&Record{Rev: 9, Skipped: 5, Flags: FlagAllDurable}).Encode()
	var r Record
	if err := r.Parse(data); err != nil || r.Previous() != 3 || r.Flags != FlagAllDurable || len(r.Body) > 0 {
		t.Errorf("Parse(a fork from 3 to 9) = %+v, %v", r, err)
	}

	// A Record is reused for the next one.
	data, _ = (&Record{Rev: 10}).Encode()
	if err := r.Parse(data); err != nil || r.Previous() != 9 {
		t.Errorf("Parse(revision 10) = %+v, %v, want it to follow 9", r, err)
	}

	write := AppendOperation(nil, &Operation{Op: OpDelete, Key: []byte("k")})
	for _, bad := range []*Record{{Rev: 5, Skipped: 5}, {Rev: 9, Skipped: 5, Count: 1, Body: write}} {
		data, _ := bad.Encode()
		if err := r.Parse(data); err == nil {
			t.Errorf("Parse(%+v) = nil, want an error", bad)
		}
	}
}

// Parse returns an error for a record that is cut off anywhere, or has any bit flipped.
func TestRecordDamage(t *testing.T) {
	recs, ops := goldenRecords()
	for i := range recs {
		data, _ := AppendRecord(nil, &recs[i], ops[i])
		var r Record
		for n := range data {
			if err := r.Parse(data[:n]); err == nil {
				t.Errorf("Parse of %d of %d bytes = nil, want an error", n, len(data))
			}
			for bit := range 8 {
				data[n] ^= 1 << bit
				if err := r.Parse(data); err == nil {
					t.Errorf("Parse with bit %d of byte %d flipped = nil, want an error", bit, n)
				}
				data[n] ^= 1 << bit
			}
		}
	}
	var r Record
	if err := r.Parse(make([]byte, 4096)); err == nil {
		t.Error("Parse of zeros = nil, want an error")
	}
}

// A record has only one encoding: what Parse accepts, AppendRecord returns again.
func FuzzRecord(f *testing.F) {
	recs, ops := goldenRecords()
	for i := range recs {
		data, _ := AppendRecord(nil, &recs[i], ops[i])
		f.Add(data)
	}
	fork, _ := (&Record{Rev: 9, Skipped: 5}).Encode()
	f.Add(fork)
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) < 4 {
			return
		}
		// Correct the checksum, or Parse would reject nearly every input.
		data = bytes.Clone(data)
		binary.LittleEndian.PutUint32(data[len(data)-4:], crc32.ChecksumIEEE(data[:len(data)-4]))
		var r Record
		if r.Parse(data) != nil {
			return
		}
		var ops []Operation
		if r.Each(func(o *Operation) error { ops = append(ops, *o); return nil }) != nil {
			return
		}
		if again, _ := AppendRecord(nil, &r, ops); !bytes.Equal(again, data) {
			t.Errorf("%x decodes and encodes to %x", data, again)
		}
	})
}

// Each returns an error for operations that are out of order, or write a key twice, even if the
// checksum is correct.
func TestRecordOrder(t *testing.T) {
	a := Operation{Op: OpSet, Key: []byte("a"), Value: []byte("1")}
	b := Operation{Op: OpDelete, Key: []byte("b")}
	f := Operation{Op: OpSet, Family: []byte("f"), Key: []byte("a")}
	in := Operation{Op: OpIngest, Table: table.Ref{ID: 1}}
	for _, c := range []struct {
		name string
		ops  []Operation
		ok   bool
	}{
		{"in order", []Operation{a, b, f}, true},
		{"keys swapped", []Operation{b, a}, false},
		{"families swapped", []Operation{f, a}, false},
		{"a key twice", []Operation{a, a}, false},
		{"ingest and others", []Operation{a, in}, false},
		{"others and ingest", []Operation{in, a}, false},
		{"an ingest twice", []Operation{in, in}, false},
	} {
		data, _ := AppendRecord(nil, &Record{Rev: 1}, c.ops)
		var r Record
		if err := r.Parse(data); err != nil {
			t.Fatal(err)
		}
		if err := r.Each(func(*Operation) error { return nil }); (err == nil) != c.ok {
			t.Errorf("Each of %s = %v, want ok %t", c.name, err, c.ok)
		}
	}
}

// A length has only one encoding, and parseFrame returns an error for a length that no record
// can have.
func TestParseFrame(t *testing.T) {
	for _, c := range []struct {
		in    []byte
		n     int
		size  int
		short bool
		ok    bool
	}{
		{binary.AppendUvarint(nil, recordMinSize), 1, recordMinSize, false, true},
		{binary.AppendUvarint(nil, maxRecordSize), 4, maxRecordSize, false, true},
		{binary.AppendUvarint(nil, maxRecordSize+1), 0, 0, false, false},
		{binary.AppendUvarint(nil, 1<<63), 0, 0, false, false},
		{binary.AppendUvarint(nil, recordMinSize-1), 0, 0, false, false},
		{[]byte{0}, 0, 0, false, false},
		{[]byte{0xe0, 0x00}, 0, 0, false, false},
		{bytes.Repeat([]byte{0x80}, 10), 0, 0, false, false},
		{[]byte{0x80}, 0, 0, true, false},
		{nil, 0, 0, true, false},
	} {
		n, size, short, err := parseFrame(c.in)
		if n != c.n || size != c.size || short != c.short || (err == nil) != c.ok {
			t.Errorf("parseFrame(%x) = %d, %d, %t, %v, want %d, %d, %t, ok %t", c.in, n, size, short, err, c.n, c.size, c.short, c.ok)
		}
	}
}
