package manifest

import (
	"encoding/binary"
	"io/fs"
	"slices"
)

// An acl is a POSIX access ACL as Linux stores it, or nil for a file that has none. After a version in 4 bytes, each entry has a
// tag (2 bytes), the permissions (2 bytes) and a user or group ID (4 bytes), all little-endian. If a file has an ACL, the group
// bits of its mode are the mask, which limits every entry except the owner's and that for others.
type acl []byte

const (
	aclHeaderSize = 4
	aclEntrySize  = 8

	aclOwner = 0x01 // the tag of the entry for the owner of the file
	aclGroup = 0x04 // the tag of the entry for the group of the file
)

// with returns a copy of the ACL in which change has set the permissions of each entry, from 0 to 7.
func (a acl) with(change func(tag uint16, perm fs.FileMode) fs.FileMode) acl {
	a = slices.Clone(a)
	for i := aclHeaderSize; i+aclEntrySize <= len(a); i += aclEntrySize {
		a[i+2] = byte(change(binary.LittleEndian.Uint16(a[i:]), fs.FileMode(a[i+2])))
	}
	return a
}

// readOnly returns the ACL for the file that info describes. Its owner keeps all permissions, and the others can at most read.
func (a acl) readOnly(info fs.FileInfo) acl {
	return a.with(func(tag uint16, perm fs.FileMode) fs.FileMode {
		if tag == aclOwner {
			return info.Mode().Perm() >> 6
		}
		return withSearch(perm&0o4, info)
	})
}

// withoutGroup returns the ACL without access for the group of the file.
func (a acl) withoutGroup() acl {
	return a.with(func(tag uint16, perm fs.FileMode) fs.FileMode {
		if tag == aclGroup {
			return 0
		}
		return perm
	})
}
