package transfer

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/table"
)

// runBytes is how much memory a sorter fills before it writes a run. Tests lower it.
var runBytes = 8 << 20

const (
	versionCost = 128 // about how many bytes a version takes in memory besides its key and value

	// A value of more than maxInlineValue bytes gets a part of the spool for itself, and its
	// version holds the number of that part as its Value. Size stays the true size, and so tells
	// the two cases apart. This limits the memory of the merge, which holds one version of each
	// run.
	maxInlineValue = 32 << 10
)

// A sorter is an external merge sort for versions. It collects them in memory, and whenever they
// reach runBytes, it sorts them and writes them out as a run. In the end, it merges the runs with
// the versions that are still in memory.
//
// The runs go to a spool, an encrypted temporary file of numbered parts. table.Sorter cannot do
// this job, because it maps its runs into memory, and so must store them in plain text.
//
// The zero value is ready for use. Call add for each version, read the result of sorted, and call
// close.
type sorter struct {
	spool   spool
	runs    []int           // the parts of spool that are runs
	pending []table.Version // the versions that are not in a run yet
	size    int             // the approximate memory that pending takes, in bytes
}

// add adds a copy of a version. Of several versions with the same key and revision, one is kept.
func (s *sorter) add(v table.Version) error {
	v.Key, v.Size = bytes.Clone(v.Key), len(v.Value)
	if v.Size > maxInlineValue {
		part, err := s.spool.add(func(w *bufio.Writer) { w.Write(v.Value) })
		if err != nil {
			return err
		}
		v.Value = binary.BigEndian.AppendUint64(nil, uint64(part))
	} else {
		v.Value = bytes.Clone(v.Value)
	}

	s.pending = append(s.pending, v)
	s.size += len(v.Key) + len(v.Value) + versionCost
	if s.size < runBytes {
		return nil
	}

	// The memory is full, so write pending as a run.
	s.sortPending()
	run, err := s.spool.add(func(w *bufio.Writer) {
		for i := range s.pending {
			w.Write(appendVersion(w.AvailableBuffer(), &s.pending[i]))
		}
	})
	clear(s.pending)
	s.runs, s.pending, s.size = append(s.runs, run), s.pending[:0], 0
	return err
}

// sortPending sorts s.pending, and removes duplicates.
func (s *sorter) sortPending() {
	table.Sort(s.pending)
	s.pending = slices.CompactFunc(s.pending, func(a, b table.Version) bool { return a.Rev == b.Rev && bytes.Equal(a.Key, b.Key) })
}

// sorted returns the versions by key, and the versions of a key from the newest to the oldest.
func (s *sorter) sorted() table.Source {
	s.sortPending()
	sources := []table.Source{table.FromSlice(s.pending, false)}
	for _, run := range s.runs {
		sources = append(sources, &runReader{in: bufio.NewReaderSize(s.spool.open(run), 16<<10)})
	}
	return &valueLoader{Source: table.Merge(sources, false), spool: &s.spool}
}

func (s *sorter) close() { s.spool.close() }

// appendVersion appends a version in the encoding of a run: eight uvarints, the key and the value.
// runReader.Next decodes it.
func appendVersion(dst []byte, v *table.Version) []byte {
	var deleted uint64
	if v.Deleted {
		deleted = 1
	}
	for _, n := range [...]uint64{
		uint64(len(v.Key)), uint64(len(v.Value)), uint64(v.Size), uint64(v.Rev), uint64(v.Stamp), v.Origin, uint64(v.Expires), deleted,
	} {
		dst = binary.AppendUvarint(dst, n)
	}
	return append(append(dst, v.Key...), v.Value...)
}

// A runReader is a table.Source for a run.
type runReader struct {
	in  *bufio.Reader
	cur table.Version
	err error
}

func (r *runReader) Cur() *table.Version { return &r.cur }

func (r *runReader) Err() error { return r.err }

func (r *runReader) Close() {}

func (r *runReader) Next() bool {
	if _, err := r.in.Peek(1); err == io.EOF {
		return false
	}

	// The calls of number are evaluated from left to right, in the order of appendVersion.
	keySize, valueSize := r.number(), r.number()
	r.cur = table.Version{
		Size: int(r.number()), Rev: engine.Rev(r.number()), Stamp: engine.Stamp(r.number()), Origin: r.number(),
		Expires: int64(r.number()), Deleted: r.number() == 1,
	}
	if r.err != nil {
		return false
	}

	data := make([]byte, keySize+valueSize)
	_, r.err = io.ReadFull(r.in, data)
	r.cur.Key, r.cur.Value = data[:keySize], data[keySize:]
	return r.err == nil
}

// number reads a uvarint. After an error, which it stores in r.err, it reads nothing more.
func (r *runReader) number() (n uint64) {
	if r.err == nil {
		n, r.err = binary.ReadUvarint(r.in)
	}
	return n
}

// A valueLoader is a table.Source that replaces the part number in a version with the large value
// that the spool holds for it; see maxInlineValue.
type valueLoader struct {
	table.Source
	spool *spool
	cur   table.Version
	err   error
}

func (l *valueLoader) Cur() *table.Version { return &l.cur }

func (l *valueLoader) Err() error { return l.err }

func (l *valueLoader) Next() bool {
	if !l.Source.Next() {
		l.err = l.Source.Err()
		return false
	}
	l.cur = *l.Source.Cur()
	if l.cur.Size > maxInlineValue {
		part := int(binary.BigEndian.Uint64(l.cur.Value))
		l.cur.Value = make([]byte, l.cur.Size)
		_, l.err = io.ReadFull(l.spool.open(part), l.cur.Value)
	}
	return l.err == nil
}
