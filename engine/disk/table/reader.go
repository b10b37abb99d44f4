package table

import (
	"io"

	"kvsh/engine/vfs"
)

// OpenReader is like Open for a table that cannot be mapped, for example because it is decrypted as
// it is read. Only the parts in use are in memory, and Data is nil.
//
// Errors of r are not returned. The bytes that r fails to deliver are read as zeros, so the table
// appears damaged, usually with a checksum mismatch. A caller that needs the cause must record the
// errors of r.
//
// The table supports Info, UserKeys, Iter, Prefetch and Verify. Prefetch and Verify call r only in
// the goroutine of their caller.
func OpenReader(r *io.SectionReader, name string) (*Table, error) {
	return openReader(r, name, Assigned{}, func() error { return nil })
}

// openUnmapped is like OpenReader for an open file, which it closes together with the table. Any
// number of goroutines may read that table.
func openUnmapped(f vfs.File, name string, as Assigned) (*Table, error) {
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, err
	}
	return openReader(io.NewSectionReader(f, 0, info.Size()), name, as, f.Close)
}

func openReader(r *io.SectionReader, name string, as Assigned, closeFile func() error) (*Table, error) {
	t := &Table{Name: name, as: as, reader: r, unmap: closeFile, adviseScan: func() {}}
	t.refs.Store(1)
	if err := t.readEnds(); err != nil {
		t.Release()
		return nil, err
	}
	return t, nil
}

// size returns the size of the file in bytes.
func (t *Table) size() int64 {
	if t.reader != nil {
		return t.reader.Size()
	}
	return int64(len(t.Data))
}

// bytesAt returns n bytes at an offset. They must lie within the file, and must not be modified.
func (t *Table) bytesAt(offset, n int64) []byte {
	if t.reader != nil {
		return t.readAt(offset, n)
	}
	return t.Data[offset:][:n:n]
}

func (t *Table) readAt(offset, n int64) []byte {
	b := make([]byte, n)
	_, _ = t.reader.ReadAt(b, offset) // OpenReader explains why the error is dropped
	return b
}
