package local

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// mountedName returns the current name of the directory that is mounted at path. It returns "" if path is not a mount
// point, or if Linux is older than 5.8.
func mountedName(path string) string {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID, &stat)
	if err != nil || stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT == 0 {
		return ""
	}

	// Look up the mount by its ID. Without /proc, the name stays unknown.
	mounts, _ := os.ReadFile("/proc/self/mountinfo")
	id := strconv.FormatUint(stat.Mnt_id, 10)
	for line := range strings.Lines(string(mounts)) {
		fields := strings.SplitN(line, " ", 5) // mount ID, parent ID, device, mounted directory, the rest
		if len(fields) == 5 && fields[0] == id {
			// The kernel writes a space as an octal escape.
			return strings.ReplaceAll(filepath.Base(fields[3]), `\040`, " ")
		}
	}
	return ""
}
