package manifest

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// Only the owner of a database may write to it, and even root is refused. The owner could replace a
// folder of the database with a link while another user's process renames and removes files there,
// and so choose which files that process changes. If it runs as root, the owner could become root.
//
// SQLite lets root write, and gives its journals to the owner of the database. That is safe there,
// because SQLite renames nothing.

// CheckOwner returns an *engine.OwnerError if the file or directory at path, which info describes,
// belongs to another user.
//
// FAT has no links, and its owner is only a mount option. There the permissions alone decide who
// may write.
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

// MayWrite returns an *engine.OwnerError if the database in dir belongs to another user.
//
// Some mounts show one owner for every file, such as NTFS and the shared folders of Docker Desktop.
// So MayWrite allows the write if a file that this process creates in dir gets that owner too.
func MayWrite(dir *vfs.Dir) error {
	info, err := dir.Stat(".")
	if err != nil {
		return err
	}
	return MayWriteTo(dir, info)
}

// MayWriteTo is MayWrite for a caller that has opened the directory itself. info describes the open directory.
func MayWriteTo(dir *vfs.Dir, info fs.FileInfo) error {
	err := CheckOwner(dir.Path(), info)
	if err != nil && createsAsOwner(dir.SystemPath("."), info) {
		return nil
	}
	return err
}

// probePrefix begins the name of the empty file that createsAsOwner may create for a moment.
const probePrefix = ".owner-"

// isProbeName reports whether name has the form that createsAsOwner uses: probePrefix followed by
// eight hex digits.
func isProbeName(name string) bool {
	digits, hasPrefix := strings.CutPrefix(name, probePrefix)
	return hasPrefix && len(digits) == 8 && strings.TrimLeft(digits, "0123456789abcdef") == ""
}

// lastProbed is the last directory for which createsAsOwner was true. It saves creating a file for every commit.
var lastProbed atomic.Pointer[syscall.Stat_t]

// createsAsOwner reports whether a file that this process creates in the directory at path gets the
// same owner as the directory, which info describes. It finds out by creating a probe file, and
// returns false after any error.
func createsAsOwner(path string, info fs.FileInfo) bool {
	dir, last := info.Sys().(*syscall.Stat_t), lastProbed.Load()
	if last != nil && last.Dev == dir.Dev && last.Ino == dir.Ino && last.Uid == dir.Uid {
		return true
	}

	root, err := os.OpenRoot(path)
	if err != nil {
		return false
	}
	defer root.Close()
	if checkSame(root.Stat, path, info) != nil {
		return false
	}

	// Prefer a probe without a name, which leaves no trace if the process is killed.
	f, err := createUnnamed(root)
	if err != nil {
		name := fmt.Sprintf("%s%08x", probePrefix, rand.Uint32())
		if f, err = root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
			return false
		}
		defer root.Remove(name) // a probe that stays behind is ignored; see IsOwn
	}
	defer f.Close()

	created, err := f.Stat()
	if err != nil || created.Sys().(*syscall.Stat_t).Uid != dir.Uid {
		return false
	}
	lastProbed.Store(dir)
	return true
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
