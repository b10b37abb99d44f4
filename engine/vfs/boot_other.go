//go:build !linux && !darwin && !freebsd

package vfs

import "io/fs"

// currentBoot returns the zero BootID, which means unknown. Without an id, a restart of the machine
// cannot be ruled out, so every open of a database reads the entire tail of its log.
func currentBoot(fs.FileInfo) BootID { return BootID{} }
