//go:build !linux && !darwin && !freebsd

package vfs

// volumeOf returns the zero Volume, which stands for a local disk with unknown free space.
func volumeOf(string) Volume { return Volume{} }
