package manifest

import (
	"golang.org/x/sys/unix"
)

const (
	accessACL  = "system.posix_acl_access"
	defaultACL = "system.posix_acl_default"
)

// aclAt returns the ACL of the file at path.
func aclAt(path string) acl {
	size, err := unix.Getxattr(path, accessACL, nil)
	if err != nil || size == 0 {
		return nil
	}
	list := make(acl, size)
	_, _ = unix.Getxattr(path, accessACL, list) // if this fails, setACL rejects the result
	return list
}

// hasACL reports whether an open file has an ACL.
func hasACL(fd uintptr) bool {
	size, err := unix.Fgetxattr(int(fd), accessACL, nil)
	return err == nil && size > 0
}

// setACL replaces the ACLs that an open file or folder has inherited from its parent.
func setACL(fd uintptr, list acl) error {
	_ = unix.Fremovexattr(int(fd), defaultACL) // it gives no access by itself
	switch {
	case list != nil:
		return unix.Fsetxattr(int(fd), accessACL, list, 0)
	case hasACL(fd):
		return unix.Fremovexattr(int(fd), accessACL)
	}
	return nil
}
