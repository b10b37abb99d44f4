package table

import (
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/binary"
	"hash/crc32"
	"io"

	"kvsh/engine/vfs"
)

// This file rebuilds the bad sectors of a table from its parity, which parity.go describes. The
// table stays as it is. The result is a vfs.Patch, under which the file reads as it was written.
//
// Rebuild computes the parity and the sums of the body as it is now. A sector is suspect if its sum
// differs from the stored one. If it is the only bad sector of its column, then the computed and
// the stored parity differ in exactly the bits that the damage has flipped. The sector is accepted
// only if it has the stored sum after those bits are flipped back.

// Rebuild patches the table at path in fsys, as far as its parity allows. The parity itself is
// computed again, so Rebuild also helps if only that is damaged or cut off. It reports whether it
// has added a patch, and whether the table needed one in order to be read.
//
// The patched table can be opened, but may have more damage, so the caller must verify it. Rebuild
// keeps the sums and a few times the parity in memory, whose size is at most 1 MiB.
func Rebuild(ctx context.Context, fsys *vfs.Patched, path string) (isPatched, wasUnreadable bool) {
	f, err := vfs.Zeroing{FS: fsys.FS}.Open(path)
	if err != nil {
		return false, false
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return false, false
	}

	file := &Table{reader: io.NewSectionReader(f, 0, info.Size())}
	n, ok := file.bodyToRebuild()
	if !ok {
		return false, false
	}
	computed, err := file.computeParity(ctx, n*paritySector)
	if err != nil {
		return false, false
	}
	stored := file.readAt(n*paritySector, int64(len(computed)))
	isCutOff := info.Size() < sizeWithParity(n)

	m := replacedParts{sectors: n, parity: computed}
	isIntact := bytes.Equal(computed, stored) && !isCutOff
	if isIntact {
		return false, false
	}
	m.rebuild(file, stored)
	if t, err := OpenReader(m.patch(f), path); err != nil || !t.Info.HasParity() {
		return false, false
	}
	fsys.Add(info, m.patch)
	return true, len(m.rebuilt) > 0 || isCutOff
}

// bodyToRebuild returns the number of sectors in the body of a damaged file. ok is false if the
// file has no parity that could be used.
func (t *Table) bodyToRebuild() (n int64, ok bool) {
	header := t.readAt(0, tableHeaderSize)
	if isIntactHeader(header) && binary.LittleEndian.Uint32(header[headerFlagsAt:])&flagParity == 0 {
		return 0, false
	}
	end, ok := t.footerNearEnd()
	if !ok {
		return bodySectors(t.size())
	}

	// Appended bytes are not dropped, because they may be a newer snapshot.
	n = sectorsUpTo(end)
	return n, t.size() <= sizeWithParity(n)
}

// replacedParts holds the parts of a file that replace the stored ones.
type replacedParts struct {
	sectors int64            // in the body
	rebuilt map[int64][]byte // by the number of the sector
	parity  []byte           // the parity and the sums of the body with the rebuilt sectors
}

// rebuild rebuilds the bad sectors of file that it can, and updates m.parity for them. stored is
// what follows the body in the file.
func (m *replacedParts) rebuild(file *Table, stored []byte) {
	m.rebuilt = make(map[int64][]byte)
	le := binary.LittleEndian
	for i := range m.sectors {
		sumAt := parityWidth(m.sectors)*paritySector + i*sectorSumSize
		want := le.Uint32(stored[sumAt:])
		if le.Uint32(m.parity[sumAt:]) == want {
			continue
		}

		parityAt := paritySectorOf(i, m.sectors) * paritySector
		sector := file.readAt(i*paritySector, paritySector)
		subtle.XORBytes(sector, sector, m.parity[parityAt:])
		subtle.XORBytes(sector, sector, stored[parityAt:])
		if crc32.ChecksumIEEE(sector) != want {
			continue
		}

		m.rebuilt[i] = sector
		copy(m.parity[parityAt:], stored[parityAt:][:paritySector])
		le.PutUint32(m.parity[sumAt:], want)
	}
}

// patch is the vfs.Patch of the file.
func (m *replacedParts) patch(stored io.ReaderAt) *io.SectionReader {
	return io.NewSectionReader(rebuiltReader{m, stored}, 0, sizeWithParity(m.sectors))
}

type rebuiltReader struct {
	*replacedParts
	stored io.ReaderAt
}

// ReadAt does not read the replaced parts from the file, because the disk may be unable to.
func (r rebuiltReader) ReadAt(b []byte, offset int64) (n int, err error) {
	bodyEnd := r.sectors * paritySector
	for n < len(b) && err == nil {
		at := offset + int64(n)
		if at >= bodyEnd {
			return n + copy(b[n:], r.parity[at-bodyEnd:]), nil
		}
		if sector, ok := r.rebuilt[at/paritySector]; ok {
			n += copy(b[n:], sector[at%paritySector:])
			continue
		}

		// Read up to the next replaced part.
		end := min(offset+int64(len(b)), bodyEnd)
		for i := at/paritySector + 1; i*paritySector < end; i++ {
			if r.rebuilt[i] != nil {
				end = i * paritySector
			}
		}
		var read int
		read, err = r.stored.ReadAt(b[n:end-offset], at)
		n += read

		// A file that was cut off may lack some of the zeros after its footer.
		if err == io.EOF {
			clear(b[n : end-offset])
			n, err = int(end-offset), nil
		}
	}
	return n, err
}
