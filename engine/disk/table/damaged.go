package table

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"runtime/debug"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// A Damaged reads the intact blocks of a damaged table, and reports which ranges of keys have lost
// versions. Call OpenDamaged, then Each, and then Close. How much can be read depends on the
// damage:
//
//	damaged part                 result
//	the values of a block        its keys are known, and listed in Span.Versions
//	the keys of a block          the block is lost; the index gives its range and count
//	a page of the index          its blocks are lost; the top index gives their range
//	header, footer or top index  the file is searched for pages (damaged_search.go)
//
// table.go describes these parts. A Damaged does not use the parity, so try Rebuild first.
type Damaged struct {
	*Table
	hasTopIndex bool   // the top index is intact
	Reason      string // why the table cannot be opened; empty if it can

	// The method Each sets Read and Lost.
	Read int64  // the number of versions that were read
	Lost []Span // where versions cannot be read

	// search is used only if there is no top index.
	search searchState
}

// A Span is a range of internal keys (see AppendKey), some of whose versions cannot be read.
type Span struct {
	Lo, Hi  []byte // both inclusive; Hi is nil if the range has no end
	Offset  int64  // the position of the damaged bytes
	Entries int64  // the number of lost versions, or unknownEntries

	// If only values are damaged, Versions lists the lost versions, without their values. Otherwise
	// it is nil.
	Versions []Version

	// hasBounds means that Lo and Hi come from an intact index. The versions of one key can be
	// spread over several blocks, so the index also limits the revisions at both ends: the span
	// includes the versions of Lo with Rev < loRev, and the versions of Hi with Rev >= hiRev.
	hasBounds    bool
	loRev, hiRev uint64
}

// unknownEntries is Span.Entries if the damage hides the number of lost versions.
const unknownEntries = -1

// Extend moves the end of the span to the end of a later one.
func (s *Span) Extend(later *Span) { s.Hi, s.hiRev = later.Hi, later.hiRev }

// IsInNeighbor reports whether v is a version of Lo or Hi that the index places before or after the
// span. Such a version is not among the lost ones, although its key is in the range.
func (s *Span) IsInNeighbor(v *Version) bool {
	isBefore := bytes.Equal(v.Key, s.Lo) && uint64(v.Rev) >= s.loRev
	isAfter := bytes.Equal(v.Key, s.Hi) && uint64(v.Rev) < s.hiRev
	return s.hasBounds && (isBefore || isAfter)
}

// OpenDamaged opens a table, even if it is damaged or missing. The caller must call Close.
//
// If ref.Size is not 0, ref is the digest of the expected table, and a table with another digest is
// treated as wholly lost. The digest of a table that Open rejects cannot be compared.
func OpenDamaged(dir *vfs.Dir, name string, ref Ref, as Assigned) (*Damaged, error) {
	t, err := Open(dir, filepath.FromSlash(name), name, as)
	corrupt, isCorrupt := errors.AsType[*engine.CorruptError](err)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return whollyLost(name, "missing"), nil
	case isCorrupt:
		return openWithoutIndex(dir, name, as, corrupt.Reason)
	case err != nil:
		return nil, err
	}

	hasDigest := ref.Size != 0
	matchesDigest := t.Info.ID == ref.ID && t.Info.Size == ref.Size && t.Info.Sum == ref.Sum
	if hasDigest && !matchesDigest {
		// This is another table with the same name.
		t.Release()
		return whollyLost(name, errDigest.Error()), nil
	}
	return &Damaged{Table: t, hasTopIndex: true}, nil
}

// whollyLost returns a table of which nothing can be read.
func whollyLost(name, reason string) *Damaged {
	return &Damaged{Table: &Table{Name: name}, Reason: reason}
}

// openWithoutIndex maps the file of a table that Open has rejected for the given reason.
func openWithoutIndex(dir *vfs.Dir, name string, as Assigned, reason string) (*Damaged, error) {
	f, err := dir.Open(filepath.FromSlash(name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	t := &Damaged{Table: &Table{Name: name, as: as}, Reason: reason}
	return t, t.mapFile(f, true)
}

// Close closes the table. The slices of its versions are invalid afterwards.
func (t *Damaged) Close() {
	if t.unmap != nil {
		t.Release()
	}
}

// Each calls f with every readable version in order, and sets Read and Lost. The slices of a
// version are valid until Close.
func (t *Damaged) Each(ctx context.Context, f func(*Version) error) (err error) {
	defer CatchFault(&err, debug.SetPanicOnFault(true))
	switch {
	case t.hasTopIndex:
		return t.readByIndex(ctx, f)
	case t.Data == nil:
		t.Lost = []Span{{Entries: unknownEntries}}
		return nil
	}
	return t.readBySearch(ctx, f)
}

// readByIndex reads a table whose top index is intact. The index gives the range of keys of each
// Part, so a damaged part becomes a span with that range.
func (t *Damaged) readByIndex(ctx context.Context, f func(*Version) error) error {
	ignoreKey := func(*Version) {}
	return t.walk(ctx, func(p *Part) error {
		span := Span{
			Lo: p.Lo, Hi: p.Hi, Offset: p.offset, Entries: p.Entries,
			hasBounds: true, loRev: p.loRev, hiRev: p.hiRev,
		}
		return t.readPart(p, span, ignoreKey, f)
	})
}

// readPart calls f with the readable versions of a part. If any are lost, it adds span, the range
// of the part, to t.Lost. It calls onKey for every readable key, even if the value is lost.
func (t *Damaged) readPart(p *Part, span Span, onKey func(*Version), f func(*Version) error) error {
	if p.KeysErr != nil {
		t.Lost = append(t.Lost, span)
		return nil
	}

	valuesSize := uint64(len(p.values))
	for i := range p.Keys.N {
		var v Version
		valueFrom, valueTo := p.Keys.load(i, t.as, &v)
		onKey(&v)

		// A tombstone or an empty value survives damage to the values of its block.
		needsValues := !v.Deleted && v.Size > 0
		if needsValues && p.valueErr != nil {
			v.Key = bytes.Clone(v.Key)
			span.Versions = append(span.Versions, v)
			continue
		}

		if !v.Deleted {
			v.Value = p.values[min(valueFrom, valuesSize):min(valueTo, valuesSize)]
		}
		t.Read++
		if err := f(&v); err != nil {
			return err
		}
	}

	if len(span.Versions) > 0 {
		span.Entries = int64(len(span.Versions))
		t.Lost = append(t.Lost, span)
	}
	return nil
}

// DatabaseOf reads the ID of the database from the header of a table. The rest of the file may be
// damaged. ok is false if the header is damaged or cannot be read.
func DatabaseOf(fsys vfs.FS, path string) (id [16]byte, ok bool) {
	f, err := fsys.Open(path)
	if err != nil {
		return id, false
	}
	defer f.Close()

	var header [tableHeaderSize]byte
	if _, err := f.ReadAt(header[:], 0); err != nil {
		return id, false
	}
	copy(id[:], header[headerDatabaseAt:])
	return id, isIntactHeader(header[:])
}

func isIntactHeader(header []byte) bool {
	isIntact := crc32.ChecksumIEEE(header[:headerChecksumAt]) == binary.LittleEndian.Uint32(header[headerChecksumAt:])
	return string(header[:len(Magic)]) == Magic && isIntact
}
