package vfs

import (
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"syscall"
	"uuid"

	"golang.org/x/sys/unix"
)

// currentBoot returns the BootID for the file that info describes. It combines the random UUID that
// the kernel chose at boot with the identity of the file's disk. It returns the zero BootID, which
// means unknown, if the UUID cannot be read.
func currentBoot(info fs.FileInfo) (id BootID) {
	boot, err := uuid.Parse(readLine("/proc/sys/kernel/random/boot_id"))
	if err != nil {
		return id
	}

	id = BootID(boot)
	if of, ok := info.Sys().(*syscall.Stat_t); ok {
		id = id.on(of.Dev, diskSequence(of.Dev))
	}
	return id
}

// diskSequence returns the sequence number that the kernel gave to a disk when the disk was
// attached. Another disk may later get the same device number, but not the same sequence number
// within one boot. It is 0 before Linux 5.15, and for a file system with an anonymous device, such
// as Btrfs.
func diskSequence(device uint64) uint64 {
	if unix.Major(device) == 0 {
		return 0 // an anonymous device, such as tmpfs
	}

	dir := fmt.Sprintf("/sys/dev/block/%d:%d/", unix.Major(device), unix.Minor(device))
	text := readLine(dir + "diskseq")
	if text == "" {
		// The device may be a partition. Its parent directory describes the whole disk.
		text = readLine(dir + "../diskseq")
	}
	n, _ := strconv.ParseUint(text, 10, 64)
	return n
}

// readLine returns the content of a one-line file in /proc or /sys, up to 64 bytes and without
// surrounding white space, or "" after an error. It does not use package os, which would start its
// poller for such a file and slow down every command.
func readLine(path string) string {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	defer unix.Close(fd)

	var text [64]byte
	n, err := unix.Read(fd, text[:])
	for err == unix.EINTR {
		n, err = unix.Read(fd, text[:])
	}
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(text[:n]))
}
