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
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // without /proc, the name is not known
	id := strconv.FormatUint(stat.Mnt_id, 10)
	for line := range strings.Lines(string(mounts)) {
		fields := strings.SplitN(line, " ", 5) // mount ID, parent ID, device, mounted directory, the rest
		if len(fields) == 5 && fields[0] == id {
			return strings.ReplaceAll(filepath.Base(fields[3]), `\040`, " ")
		}
	}
	return ""
}
