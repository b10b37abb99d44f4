package manifest

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// CheckOwner returns an *engine.OwnerError if a file or directory belongs to another user. That
// user could replace a folder of the database with a link while this process renames and removes
// files there, and so choose which files it changes. If this process runs as root, the user could
// become root. SQLite lets root write, and gives its journals to the owner of the database. That
// is safe there, because SQLite renames nothing.
//
// FAT has no links, and its owner is only a mount option. There the permissions alone decide who may write.
func CheckOwner(path string, info fs.FileInfo) error {
	// A file system in memory has no owners.
	if of, ok := info.Sys().(*syscall.Stat_t); ok && int(of.Uid) != os.Geteuid() {
		if vfs.VolumeOf(path).FAT {
			return nil
		}
		return &engine.OwnerError{Path: path, UID: int(of.Uid), User: UserName(int(of.Uid))}
	}
	return nil
}

// CheckFolder returns engine.ErrShared if another user, except root, could rename files in a
// directory. That is possible if the directory, or one above it, belongs to another user, or if
// others may write to it and it does not have the sticky bit, as /tmp has. Directories on FAT are
// exempt, as in CheckOwner.
func CheckFolder(dir string) error {
	dir, err := filepath.Abs(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	for path := dir; err == nil; path = filepath.Dir(path) {
		var info fs.FileInfo
		if info, err = os.Stat(path); err != nil {
			break
		}
		of := info.Sys().(*syscall.Stat_t)
		// On many systems each user has a group of their own.
		others := info.Mode().Perm()&0o002 != 0 || info.Mode().Perm()&0o020 != 0 && int(of.Gid) != os.Getegid()
		isShared := of.Uid != 0 && int(of.Uid) != os.Geteuid() || others && info.Mode()&fs.ModeSticky == 0
		if isShared && !vfs.VolumeOf(path).FAT {
			return fmt.Errorf("%w: %s belongs to another user or others can write to it", engine.ErrShared, path)
		}
		if path == filepath.Dir(path) {
			return nil
		}
	}
	return err
}

// UserName returns the name of a user. If the user has none, it returns # and the number, which sudo
// accepts too. It reads /etc/passwd, because os/user would link the C library and make every start
// of the program slower.
func UserName(uid int) string {
	number := strconv.Itoa(uid)
	users, _ := os.ReadFile("/etc/passwd")
	for line := range strings.Lines(string(users)) {
		if fields := strings.Split(line, ":"); len(fields) > 2 && fields[2] == number {
			return fields[0]
		}
	}
	return "#" + number
}

// IsLinked reports whether a file has more than one name (hard links).
func IsLinked(info fs.FileInfo) bool {
	of, ok := info.Sys().(*syscall.Stat_t)
	return ok && of.Nlink > 1
}

// SameDisk reports whether two files are on the same disk.
func SameDisk(a, b fs.FileInfo) bool {
	ofA, okA := a.Sys().(*syscall.Stat_t)
	ofB, okB := b.Sys().(*syscall.Stat_t)
	return okA && okB && ofA.Dev == ofB.Dev
}

// ChownLike changes the owner and group of a directory to those of another one.
func ChownLike(path string, like os.FileInfo) error {
	of := like.Sys().(*syscall.Stat_t)
	if int(of.Uid) == os.Geteuid() && int(of.Gid) == os.Getegid() {
		return nil
	}
	return os.Chown(path, int(of.Uid), int(of.Gid))
}
