package vfs

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// The type of a FUSE mount is found by its device, with or without optional fields in the line.
func TestNetworkOfFUSEMount(t *testing.T) {
	const mounts = `32 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw
50 32 7:0 / /media/my\040stick rw,nosuid,nodev,relatime - fuseblk /dev/loop0 rw,user_id=0
51 32 0:47 / /mnt/far rw,nosuid,nodev,relatime shared:9 master:2 - fuse.sshfs host:/srv rw,user_id=0
52 32 0:4 / /mnt/vault rw - fuse.gocryptfs /home/vault rw
`
	for _, c := range []struct {
		major, minor    uint32
		fsType, network string
	}{
		{254, 0, "ext4", ""}, {7, 0, "fuseblk", ""}, {0, 47, "fuse.sshfs", "sshfs"}, {0, 4, "fuse.gocryptfs", ""}, {0, 5, "", ""},
	} {
		fsType := mountType(mounts, unix.Mkdev(c.major, c.minor))
		network := networkName(strings.TrimPrefix(fsType, "fuse."))
		if fsType != c.fsType || network != c.network {
			t.Errorf("device %d:%d has type %q and network %q, want %q and %q", c.major, c.minor, fsType, network, c.fsType, c.network)
		}
	}
}

// virtiofs prefers writes of 1 MiB, but counts blocks of 4 KiB.
func TestFreeSpaceCountsFragments(t *testing.T) {
	if got := freeBytes(&unix.Statfs_t{Bavail: 10, Bsize: 1 << 20, Frsize: 4096}); got != 40960 {
		t.Errorf("freeBytes() = %d, want 40960", got)
	}
}
