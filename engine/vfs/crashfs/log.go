package crashfs

import (
	"fmt"
	"slices"
)

// This file defines the record that a crash test works from. A History is a Disk and the list of
// calls (Ops) made on it. As in a Unix file system, a file is identified by an inode number and not
// by a path, so that its name and its content can reach the disk separately. For example, replacing
// the file "data" in the root folder records:
//
//	OpCreate  Ino 2, At {Root, "tmp"}
//	OpWrite   Ino 2, Offset 0, Data "new"
//	OpSync    Ino 2
//	OpRename  Ino 2, From {Root, "tmp"}, At {Root, "data"}
//	OpSync    Ino Root

// An Ino is the inode number of a file or folder. It never changes, and no other file gets it.
type Ino int32

// Root is the folder at the top. It always exists.
const Root Ino = 0

// A Name is an entry of a folder.
type Name struct {
	Dir  Ino
	Base string
}

// A Kind says what an Op did.
type Kind uint8

// The calls that change a disk, or make changes durable. Each comment refers to the fields of Op.
// The order matters: newPoint relies on the kinds that change a name coming before OpWrite.
const (
	OpCreate   Kind = iota // created the empty file Ino with the name At
	OpMkdir                // created the empty folder Ino with the name At
	OpRename               // renamed Ino from From to At
	OpExchange             // exchanged two names: Ino has the name At now, and Other the name From
	OpRemove               // removed Ino, which had the name At
	OpWrite                // wrote Data at Offset of the file Ino
	OpTruncate             // gave the file Ino the size Size
	OpSync                 // synced the content of the file Ino, or the names in the folder Ino

	// OpLost is a failed sync of the file Ino. Linux then marks the changes since the last sync as
	// written, although they may not be on the disk, and later syncs succeed. On ext4, even later
	// writes to the same newly allocated blocks may be lost.
	OpLost
)

func (k Kind) String() string {
	return [...]string{"create", "mkdir", "rename", "exchange", "remove", "write", "truncate", "sync", "failed sync of"}[k]
}

// An Op is one call that succeeded, or an OpLost.
type Op struct {
	Kind   Kind
	Ino    Ino
	At     Name
	From   Name   // for OpRename and OpExchange
	Other  Ino    // for OpExchange
	Offset int64  // for OpWrite, in bytes
	Size   int64  // for OpTruncate, in bytes
	Data   []byte // for OpWrite; must not be changed
}

func (o Op) String() string {
	switch o.Kind {
	case OpWrite:
		return fmt.Sprintf("write file %d: %d bytes at %d", o.Ino, len(o.Data), o.Offset)
	case OpTruncate:
		return fmt.Sprintf("truncate file %d to %d bytes", o.Ino, o.Size)
	case OpSync, OpLost:
		return fmt.Sprintf("%s %d", o.Kind, o.Ino)
	case OpRename, OpExchange:
		return fmt.Sprintf("%s %s in %d to %s in %d: %d", o.Kind, o.From.Base, o.From.Dir, o.At.Base, o.At.Dir, o.Ino)
	}
	return fmt.Sprintf("%s %s in %d: %d", o.Kind, o.At.Base, o.At.Dir, o.Ino)
}

// A Disk is the content of a disk at one moment: all names, and the content of each file. An Ino that is
// not in Files is a folder. This package never changes a Disk that it has returned.
type Disk struct {
	Names map[Name]Ino
	Files map[Ino][]byte
}

// NewDisk returns an empty disk.
func NewDisk() *Disk {
	return &Disk{Names: map[Name]Ino{}, Files: map[Ino][]byte{}}
}

// Paths returns the paths of all files and folders, relative to Root and sorted. The path of a
// folder ends in a slash.
func (d *Disk) Paths() []string {
	var all []string
	var walk func(dir Ino, prefix string)
	walk = func(dir Ino, prefix string) {
		for n, ino := range d.Names {
			if n.Dir != dir {
				continue
			}
			if _, ok := d.Files[ino]; ok {
				all = append(all, prefix+n.Base)
				continue
			}
			all = append(all, prefix+n.Base+"/")
			walk(ino, prefix+n.Base+"/")
		}
	}
	walk(Root, "")
	slices.Sort(all)
	return all
}

// A History is a disk and the calls that changed it.
type History struct {
	Base *Disk // the disk before the first call; all of it was durable
	Ops  []Op
}

// write returns a copy of content with data at offset. A gap before offset is filled with zeros.
func write(content []byte, offset int64, data []byte) []byte {
	out := make([]byte, max(int64(len(content)), offset+int64(len(data))))
	copy(out, content)
	copy(out[offset:], data)
	return out
}

// resize returns content cut to size bytes, or extended with zeros. It may share content's memory.
func resize(content []byte, size int64) []byte {
	if size <= int64(len(content)) {
		return content[:size:size]
	}
	return write(content, size, nil)
}

// replay returns the content of a file after an OpWrite or OpTruncate.
func replay(content []byte, o *Op) []byte {
	if o.Kind == OpTruncate {
		return resize(content, o.Size)
	}
	return write(content, o.Offset, o.Data)
}
