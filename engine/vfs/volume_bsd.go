//go:build darwin || freebsd

package vfs

import (
	"strings"

	"golang.org/x/sys/unix"
)

// volumeOf implements VolumeOf. statfs reports the type of the file system by name, such as "nfs",
// or "fusefs.sshfs" for a FUSE driver on FreeBSD.
func volumeOf(path string) Volume {
	var st unix.Statfs_t
	if unix.Statfs(path, &st) != nil {
		return Volume{}
	}

	fsType := unix.ByteSliceToString(st.Fstypename[:])
	source := unix.ByteSliceToString(st.Mntfromname[:])
	v := Volume{
		Network: networkName(strings.TrimPrefix(fsType, "fusefs.")),
		FAT:     fsType == "msdos" || fsType == "msdosfs" || fsType == "exfat" || fsType == "fusefs.exfat",
		Free:    max(int64(st.Bavail), 0) * int64(st.Bsize), FreeKnown: true,
	}

	// macFUSE does not name the driver, but sshfs and rclone mount a source like HOST:PATH.
	if v.Network == "" && strings.Contains(fsType, "fuse") && strings.Contains(source, ":") {
		v.Network = "a remote FUSE mount"
	}
	return v
}
