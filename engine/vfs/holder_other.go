//go:build !linux

package vfs

import "io/fs"

// LockHolder returns pid 0, which means that the holder of a file's lock is unknown on this system.
func LockHolder(fs.FileInfo) (pid int, program string) { return 0, "" }
