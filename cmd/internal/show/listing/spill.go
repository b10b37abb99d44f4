package listing

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"runtime/debug"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
	"kvsh/format/field"
)

// A spill is an external sort of entries that do not fit in memory. Its temporary files are unlinked, and hold values as
// they are stored, so secrets stay encrypted.
//
// Each entry becomes a record of a table.Sorter. The record's key is the entry's sort keys and a serial number, which keeps
// ties in order. The record's value has this format, with little-endian integers:
//
//	offset  size  field
//	0       8     revision
//	8       8     stamp
//	16      4     size of the value
//	20      2     length of the key
//	22      n     key
//	22+n    -     value, unless it is large or not needed
type spill struct {
	sorter     *table.Sorter
	directions []field.Direction
	keysOnly   bool   // the caller needs no values, so the records have none
	maxValue   int    // a larger value is left out of its record, and read from the database again
	count      uint64 // the serial number of the latest record
	key, value []byte // buffers for a record
}

const (
	spillHeaderSize = 22
	spillMemory     = 64 << 20 // bytes
	maxSpilledValue = 4 << 10  // bytes; it is worth a lookup to keep a larger value out of the files
)

// A spillError means that the spill cannot be used, because its files cannot be written or a sort
// key is too long. The entries must then be sorted in memory after all.
type spillError struct{ error }

// spillErrorOf wraps an error of the table.Sorter, which may be nil.
func spillErrorOf(err error) error {
	if err == nil {
		return nil
	}
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		err = failed.Err // the name of the file means nothing to the user
	}
	return spillError{fmt.Errorf("cannot write to TMPDIR (%s): %w", os.TempDir(), err)}
}

// newSpill returns an empty spill for fields with the given directions. isOnServer says that the
// database is on Redis or etcd.
func newSpill(directions []field.Direction, keysOnly, isOnServer bool) *spill {
	s := &spill{directions: directions, keysOnly: keysOnly, maxValue: maxSpilledValue}
	s.sorter = table.NewSorter(vfs.OS, os.TempDir(), spillMemory)
	s.sorter.Nameless = true
	if isOnServer {
		// Keep far larger values in the records, because each lookup would be a round trip.
		s.maxValue = engine.MaxValueSize / 2
	}
	return s
}

// add adds an entry. keyOf returns its sort key for each field of the order.
func (s *spill) add(e compactEntry, keyOf func(column int) *field.SortKey) error {
	s.key = s.key[:0]
	for column, d := range s.directions {
		s.key = keyOf(column).AppendOrdered(s.key, d)
	}
	s.count++
	s.key = binary.BigEndian.AppendUint64(s.key, s.count)
	if len(s.key) > engine.MaxKeySize {
		return spillError{errors.New("a field is longer than 64 KB")}
	}

	s.value = binary.LittleEndian.AppendUint64(s.value[:0], uint64(e.rev))
	s.value = binary.LittleEndian.AppendUint64(s.value, uint64(e.stamp))
	s.value = binary.LittleEndian.AppendUint32(s.value, uint32(len(e.value)))
	s.value = binary.LittleEndian.AppendUint16(s.value, uint16(len(e.key)))
	s.value = append(s.value, e.key...)
	if !s.keysOnly && len(e.value) <= s.maxValue {
		s.value = append(s.value, e.value...)
	}
	// A record has its own field for the expiry. false says that it is not a tombstone.
	return spillErrorOf(s.sorter.Add(s.key, s.value, e.expires, false))
}

// takeOver moves all entries of a sorter to s.
func (s *spill) takeOver(ctx context.Context, from *sorter) error {
	for i := range from.entries.len {
		if err := ctx.Err(); err != nil {
			return err
		}
		keyOf := func(column int) *field.SortKey { return from.columns[column].at(i) }
		if err := s.add(*from.entries.at(i), keyOf); err != nil {
			return err
		}
	}

	*from = sorter{}
	// Collect the sorter's memory now. Otherwise the process's memory limit (package memlimit)
	// would stay raised until the next garbage collection.
	debug.FreeOSMemory()
	return nil
}

// firstEntries yields the first n entries in order, or all if n is 0. They are valid until the sorter is closed.
func (s *spill) firstEntries(ctx context.Context, tx engine.Tx, n int) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		records, err := s.sorter.Finish()
		if err != nil {
			yield(engine.Entry{}, err)
			return
		}
		defer records.Close()
		for count := 1; records.Next(); count++ {
			e, err := s.entryOf(records.Cur(), tx)
			err = cmp.Or(err, ctx.Err())
			if !yield(e, err) || err != nil || count == n {
				return
			}
		}
		if err := records.Err(); err != nil {
			yield(engine.Entry{}, err)
		}
	}
}

// entryOf decodes a record. If the value was too large for it, entryOf reads the entry from tx.
func (s *spill) entryOf(record *table.Version, tx engine.Tx) (engine.Entry, error) {
	data := record.Value
	keyEnd := spillHeaderSize + int(binary.LittleEndian.Uint16(data[20:]))
	held := compactEntry{
		key: string(data[spillHeaderSize:keyEnd]), value: data[keyEnd:], expires: record.Expires,
		rev: engine.Rev(binary.LittleEndian.Uint64(data)), stamp: engine.Stamp(binary.LittleEndian.Uint64(data[8:])),
	}
	e := held.entry()
	e.Size = int(binary.LittleEndian.Uint32(data[16:]))
	if !s.keysOnly && e.Size > s.maxValue {
		return tx.Get(e.Key)
	}
	return e, nil
}

// close removes the temporary files. s may be nil.
func (s *spill) close() {
	if s != nil {
		s.sorter.Close()
	}
}
