//go:build !linux

package manifest

func hasACL(string) bool { return false }
