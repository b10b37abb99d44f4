//go:build darwin || freebsd

package vfs

import (
	"encoding/hex"
	"io/fs"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// currentBoot returns the BootID for the file that info describes. It combines the random id that
// the kernel chose at boot with the file's device number. It returns the zero BootID, which means
// unknown, if the kernel has no such id.
func currentBoot(info fs.FileInfo) (id BootID) {
	b, err := unix.SysctlRaw("kern.boot_id") // FreeBSD 13 and later
	if err != nil {
		var text string
		if text, err = unix.Sysctl("kern.bootsessionuuid"); err == nil { // macOS
			b, err = hex.DecodeString(strings.ReplaceAll(text, "-", ""))
		}
	}
	if err != nil || len(b) != len(id) {
		return id
	}

	id = BootID(b)
	if of, ok := info.Sys().(*syscall.Stat_t); ok {
		id = id.on(uint64(of.Dev), 0) // 0: the disk has no sequence number, unlike on Linux
	}
	return id
}
