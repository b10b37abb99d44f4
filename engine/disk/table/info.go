package table

import (
	"encoding/binary"
	"errors"
	"fmt"

	"kvsh/engine"
)

// Info describes a table. The first group of fields comes from the header and the footer of the
// file. The other fields are stored near its end, and are called the properties.
//
// ID, Size and Sum together are the digest of the table: two tables with the same digest are taken
// to be equal.
type Info struct {
	ID       uint64
	Size     int64    // size of the file in bytes
	Sum      uint32   // the checksum in the footer, which covers all other checksums
	Database [16]byte // id of the database that created the table
	Copy     uint64   // id of the copy of that database; 0 if unknown or not a snapshot
	Created  int64    // Unix milliseconds
	Kind     Kind
	flags    uint32 // the flags in the header

	// These fields are counts.
	Entries  uint64 // versions
	Keys     uint64 // distinct keys
	Deletes  uint64 // tombstones
	Expiring uint64 // versions with an expiry
	blocks   uint64

	MinRev, MaxRev     engine.Rev   // 0 in an empty table
	minStamp, MaxStamp engine.Stamp // commit timestamps

	KeyBytes, ValueBytes uint64 // before compression; KeyBytes counts internal keys

	// These fields are set only in a snapshot (a backup). SnapshotRev is the last revision whose
	// changes are in the table, and SnapshotStamp is its timestamp. MaxStamp may be older, because
	// a snapshot may leave out tombstones.
	SnapshotRev   engine.Rev
	SnapshotStamp engine.Stamp
	History       History
	sections      [sectionCount]storedSection

	First, Last []byte // the lowest and the highest internal key; nil in an empty table

	Settings string // in a snapshot, the settings of the database, as lines of MANIFEST
}

// numbers returns the numeric properties in the order of the file. The properties of a
// table are these numbers, each as u64, then the lengths of the first and the last
// internal key as u32, then the two keys. In a snapshot, the settings of the database follow
// as lines in the format of MANIFEST.
func (p *Info) numbers() []*uint64 {
	numbers := []*uint64{
		&p.Entries, &p.Keys, &p.Deletes, &p.Expiring, &p.blocks,
		(*uint64)(&p.MinRev), (*uint64)(&p.MaxRev), (*uint64)(&p.minStamp), (*uint64)(&p.MaxStamp),
		&p.KeyBytes, &p.ValueBytes, (*uint64)(&p.SnapshotRev),
		(*uint64)(&p.SnapshotStamp),
	}
	if p.HasHistory() {
		numbers = append(numbers, p.historyNumbers()...)
	}
	return numbers
}

// appendProperties appends the properties in the format of the file.
func (p *Info) appendProperties(dst []byte) []byte {
	for _, x := range p.numbers() {
		dst = binary.LittleEndian.AppendUint64(dst, *x)
	}
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(p.First)))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(p.Last)))
	dst = append(dst, p.First...)
	dst = append(dst, p.Last...)
	return append(dst, p.Settings...)
}

// parse reads what appendProperties has written. p.Kind and p.flags must be set, because the format
// depends on them. parse copies the keys, because the Info may be used after the table is closed.
func (p *Info) parse(raw []byte) error {
	numbers := p.numbers()
	if len(raw) < 8*len(numbers)+8 {
		return errors.New("properties are cut short")
	}
	for _, x := range numbers {
		*x, raw = binary.LittleEndian.Uint64(raw), raw[8:]
	}

	// Read the lengths of the two keys. Only a snapshot may have bytes after the keys, and only an
	// empty table has no keys.
	first, last := int64(binary.LittleEndian.Uint32(raw)), int64(binary.LittleEndian.Uint32(raw[4:]))
	raw = raw[8:]
	rest := int64(len(raw)) - first - last
	if rest < 0 || (rest > 0 && p.Kind != KindSnapshot) || first > maxIKeySize || last > maxIKeySize || (p.Entries == 0) != (first+last == 0) {
		return errors.New("properties have keys of invalid lengths")
	}

	if p.Entries > 0 {
		keys := append([]byte(nil), raw[:first+last]...)
		p.First, p.Last = keys[:first:first], keys[first:]
	}
	p.Settings = string(raw[first+last:])
	return nil
}

// assign sets the ranges of revisions and stamps from as, if the table was written before its
// revision was known. Such a table stores 0 for every revision.
func (p *Info) assign(as Assigned) {
	if p.Entries > 0 && p.MinRev == 0 {
		p.MinRev, p.MaxRev, p.minStamp, p.MaxStamp = as.Rev, as.Rev, as.Stamp, as.Stamp
	}
}

// count adds a version to the counters. newKey says whether its key differs from the key of the
// previous version.
func (p *Info) count(v *Version, newKey bool) {
	if p.Entries == 0 {
		p.MinRev, p.minStamp = v.Rev, v.Stamp
	}
	p.Entries++
	if newKey {
		p.Keys++
	}
	if v.Deleted {
		p.Deletes++
	}
	if v.Expires != 0 {
		p.Expiring++
	}
	p.MinRev, p.MaxRev = min(p.MinRev, v.Rev), max(p.MaxRev, v.Rev)
	p.minStamp, p.MaxStamp = min(p.minStamp, v.Stamp), max(p.MaxStamp, v.Stamp)
	p.KeyBytes += uint64(len(v.Key))
	p.ValueBytes += uint64(v.Size)
}

// A Ref refers to a table by its digest, see Info.
type Ref struct {
	ID      uint64
	Size    int64
	Sum     uint32
	Entries int64 // versions in the table
}

// The tables of a database are the files in Dir whose names end with Suffix.
const (
	Dir    = "tables"
	Suffix = ".kvt"
)

// FileName returns the path of a table, relative to the database.
func FileName(id uint64) string {
	return Dir + "/" + fmt.Sprintf("%016x", id) + Suffix
}
