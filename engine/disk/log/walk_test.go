package log

import (
	"testing"

	"kvsh/engine/vfs"
)

// The buffer of a huge record does not stay in the pool, which has a place for each processor.
func TestWalkDropsHugeBuffer(t *testing.T) {
	huge := Operation{Op: OpSet, Key: []byte("k"), Value: make([]byte, 4*SegmentSize)}
	record, _ := AppendRecord(nil, &Record{Rev: 1, Stamp: 1}, []Operation{huge})
	dir := vfs.At(vfs.NewMemory(), ".")
	if err := vfs.WriteNew(dir, SegmentName(1), AppendFrame(nil, record)); err != nil {
		t.Fatal(err)
	}
	var size int
	err := Walk(t.Context(), dir, []*Segment{{First: 1}}, nil, func(p *Piece) error {
		if p.Bad == "" {
			size = p.Rec.Size
		}
		return nil
	})
	if err != nil || size != len(record) {
		t.Fatalf("Walk() = %v, with a record of %d bytes; want one of %d", err, size, len(record))
	}
	if buf := walkBuffers.Get().(*[]byte); cap(*buf) > ScanBuffer {
		t.Errorf("the pool has a buffer of %d bytes", cap(*buf))
	}
}
