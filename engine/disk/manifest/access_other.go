//go:build !linux

package manifest

// ACLs are supported only on Linux (see access_linux.go). On other systems, every file appears to
// have none, so new files inherit only a group and a mode.

func aclAt(string) acl { return nil }

func hasACL(uintptr) bool { return false }

func setACL(uintptr, acl) error { return nil }
