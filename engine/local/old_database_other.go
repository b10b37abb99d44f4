//go:build !linux

package local

// mountedName returns "", because this system does not tell the source of a mount.
func mountedName(string) string { return "" }
