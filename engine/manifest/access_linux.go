package manifest

import "golang.org/x/sys/unix"

// hasACL reports whether a file has a POSIX access ACL.
func hasACL(path string) bool {
	size, err := unix.Getxattr(path, "system.posix_acl_access", nil)
	return err == nil && size > 0
}
