package manifest

import (
	"encoding/binary"
	"io/fs"
	"slices"
)

// An acl is a POSIX access ACL as Linux stores it, or nil for a file that has none. It consists of
// a 4-byte version, followed by entries of this form, in little-endian order:
//
//	offset  size  field
//	0       2     tag: the kind of entry, such as aclOwner
//	2       2     permissions: rwx, from 0 to 7
//	4       4     user or group ID, for the entries that name one
//
// If a file has an ACL, the group bits of its mode are the mask, which limits every entry except
// those for the owner and for others. No method changes its receiver.
type acl []byte

const (
	aclHeaderSize = 4
	aclEntrySize  = 8

	aclOwner = 0x01 // the tag of the entry for the owner of the file
	aclGroup = 0x04 // the tag of the entry for the group of the file
)

// with returns a copy of the ACL in which the permissions of each entry are replaced by the result
// of change. The copy of a nil ACL is nil.
func (a acl) with(change func(tag uint16, perm fs.FileMode) fs.FileMode) acl {
	a = slices.Clone(a)
	for i := aclHeaderSize; i+aclEntrySize <= len(a); i += aclEntrySize {
		a[i+2] = byte(change(binary.LittleEndian.Uint16(a[i:]), fs.FileMode(a[i+2])))
	}
	return a
}

// readOnly adapts the ACL to the new file that info describes. The owner gets the permissions that
// info's mode gives it. Everybody else keeps only the permission to read, which for a folder
// includes the permission to enter it.
func (a acl) readOnly(info fs.FileInfo) acl {
	return a.with(func(tag uint16, perm fs.FileMode) fs.FileMode {
		if tag == aclOwner {
			return info.Mode().Perm() >> 6
		}
		return withSearch(perm&0o4, info)
	})
}

// withoutGroup returns the ACL without access for the group of the file.
func (a acl) withoutGroup() acl { return a.withGroupAtMost(0) }

// withGroupAtMost returns the ACL with the permissions of the file's group masked by limit, which
// is from 0 to 7.
func (a acl) withGroupAtMost(limit fs.FileMode) acl {
	return a.with(func(tag uint16, perm fs.FileMode) fs.FileMode {
		if tag == aclGroup {
			return perm & limit
		}
		return perm
	})
}
