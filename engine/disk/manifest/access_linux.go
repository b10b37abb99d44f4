package manifest

import (
	"golang.org/x/sys/unix"
)

// Linux keeps POSIX ACLs in these extended attributes. The access ACL says who may use a file. The
// default ACL of a folder is inherited by the files that are created in it.
const (
	accessACL  = "system.posix_acl_access"
	defaultACL = "system.posix_acl_default"
)

// aclAt returns the access ACL of the file at path, or nil if it has none or cannot be examined.
func aclAt(path string) acl {
	size, err := unix.Getxattr(path, accessACL, nil)
	if err != nil || size == 0 {
		return nil
	}
	list := make(acl, size)

	// If this call fails, the list stays all zeros, and setACL will fail to set it.
	_, _ = unix.Getxattr(path, accessACL, list)
	return list
}

// hasACL reports whether an open file has an ACL.
func hasACL(fd uintptr) bool {
	size, err := unix.Fgetxattr(int(fd), accessACL, nil)
	return err == nil && size > 0
}

// setACL replaces the ACLs that an open file or folder has inherited from its parent. list becomes
// its access ACL, and nil leaves it without one.
func setACL(fd uintptr, list acl) error {
	// A default ACL gives no access by itself, so a failure to remove it is ignored.
	_ = unix.Fremovexattr(int(fd), defaultACL)
	switch {
	case list != nil:
		return unix.Fsetxattr(int(fd), accessACL, list, 0)
	case hasACL(fd):
		return unix.Fremovexattr(int(fd), accessACL)
	}
	return nil
}
