//go:build !linux

package vfs

// BornAt returns 0, which means that the creation time of the directory is unknown on this system.
func BornAt(string) int64 { return 0 }
