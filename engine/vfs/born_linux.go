package vfs

import "golang.org/x/sys/unix"

// BornAt returns the creation time of the directory at path, in Unix nanoseconds. It returns 0 if
// statx fails, or if the file system does not record creation times.
func BornAt(path string) int64 {
	var s unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &s); err != nil || s.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return s.Btime.Sec*1e9 + int64(s.Btime.Nsec)
}
