//go:build !linux

package manifest

func aclAt(string) acl { return nil }

func hasACL(uintptr) bool { return false }

func setACL(uintptr, acl) error { return nil }
