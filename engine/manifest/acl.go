package manifest

import (
	"cmp"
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

// withEntriesOf returns the ACL with the entries of other for the users and groups that it lacks.
func (a acl) withEntriesOf(other acl) acl {
	if len(a) < aclHeaderSize || len(other) < aclHeaderSize {
		return a
	}
	compare := func(x, y []byte) int { // by tag and ID, as Linux requires
		le := binary.LittleEndian
		return cmp.Or(cmp.Compare(le.Uint16(x), le.Uint16(y)), cmp.Compare(le.Uint32(x[4:]), le.Uint32(y[4:])))
	}
	both := slices.Concat(a[aclHeaderSize:], other[aclHeaderSize:])
	entries := slices.SortedStableFunc(slices.Chunk([]byte(both), aclEntrySize), compare)
	entries = slices.CompactFunc(entries, func(x, y []byte) bool { return compare(x, y) == 0 })
	return slices.Concat(a[:aclHeaderSize], slices.Concat(entries...))
}
