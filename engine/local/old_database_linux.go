package local

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// mountedName returns the current name of the directory that is mounted at path, and whether that
// directory has been removed. The name is "" if path is not a mount point, or if Linux is older
// than 5.8.
func mountedName(path string) (name string, isRemoved bool) {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID, &stat)
	if err != nil || stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT == 0 {
		return "", false
	}

	// Look up the mount by its ID. Without /proc, the name stays unknown.
	mounts, _ := os.ReadFile("/proc/self/mountinfo")
	id := strconv.FormatUint(stat.Mnt_id, 10)
	for line := range strings.Lines(string(mounts)) {
		fields := strings.SplitN(line, " ", 5) // mount ID, parent ID, device, mounted directory, the rest
		if len(fields) == 5 && fields[0] == id {
			// The kernel marks a removed directory with a suffix, and writes a space as an escape.
			dir, isRemoved := strings.CutSuffix(fields[3], "//deleted")
			return strings.ReplaceAll(filepath.Base(dir), `\040`, " "), isRemoved
		}
	}
	return "", false
}
