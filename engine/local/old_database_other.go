//go:build !linux

package local

// mountedName returns "", because this system does not tell which directory is mounted.
func mountedName(string) (name string, isRemoved bool) { return "", false }
