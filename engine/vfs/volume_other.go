//go:build !linux && !darwin && !freebsd

package vfs

func volumeOf(string) Volume { return Volume{} }
