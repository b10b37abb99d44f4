package vfs

import (
	"encoding/binary"
	"errors"
	"io/fs"
)

// A BootID identifies a disk together with one boot of the machine. The zero BootID means unknown.
//
// Bytes that were written but not synced can normally be read for as long as the id stays the same.
// After a restart, or on a copy of the disk, they may be missing. So a file that is never synced
// can record the id, and a reader that finds the current id in it can take the file to be up to
// date.
type BootID [16]byte

// BootOf returns the BootID of the disk that holds dir, for the current boot. If dir does not exist
// yet, it uses the parent of dir. It returns the zero BootID if the id cannot be determined.
func BootOf(dir *Dir) BootID {
	info, err := dir.Stat(".")
	if errors.Is(err, fs.ErrNotExist) {
		info, err = dir.Stat("..")
	}
	if err != nil {
		return BootID{}
	}
	return currentBoot(info)
}

// on mixes the identity of a disk into the kernel's boot id, so that different disks get different
// ids. device is the device number. sequence tells apart disks that had that number one after the
// other, and is 0 if unknown. The zero id stays zero.
func (id BootID) on(device, sequence uint64) BootID {
	if id != (BootID{}) {
		le := binary.LittleEndian
		le.PutUint64(id[:], le.Uint64(id[:])^device)
		le.PutUint64(id[8:], le.Uint64(id[8:])^sequence)
	}
	return id
}
