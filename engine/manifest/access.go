package manifest

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/vfs"
)

// MANIFEST decides who may read a database. New files take its group and its read bits, as the journals of SQLite take the
// permissions of the database file. The directory has no say, because a volume often has mode 0777.

const readBits = 0o044 // of the group and of others

// InheritAccess makes the files and folders that are created in dir readable for the users who can read the database in
// from. Both directories are on fsys.
func InheritAccess(fsys vfs.FS, dir, from *vfs.Dir) {
	if fsys == vfs.OS {
		dir.OnCreate = func(f vfs.File) { Share(f, from.SystemPath("."), from.Stat) }
	}
}

// Share gives a new file or folder the group and the read bits of MANIFEST, which it looks up with stat in the directory at
// path. If that fails, the file stays private.
func Share(f vfs.File, path string, stat func(name string) (fs.FileInfo, error)) {
	model, err := stat(File)
	if err != nil {
		model, err = stat(CopyFile)
	}
	if err != nil {
		return
	}
	info, err := f.Stat()
	if err != nil || HasAccessOf(info, model) {
		return
	}
	bits := modeWithoutACL(model, filepath.Join(path, model.Name())) & readBits
	if info.IsDir() {
		bits |= bits >> 2 // a user who may read a folder may also enter it
	}
	setAccess(f, info, groupOf(model), info.Mode()&^0o077|bits)
}

// ShareSegments calls Share for the segments in log/ that begin after a revision. The log library creates them itself, so
// InheritAccess does not reach them.
func ShareSegments(dir *vfs.Dir, after engine.Rev) {
	if dir.OnCreate == nil {
		return
	}
	firsts, _, _ := log.ListSegments(dir, log.Dir)
	for _, first := range firsts {
		if first <= after {
			continue
		}
		f, err := dir.OpenFile(filepath.Join(log.Dir, log.SegmentName(first)), os.O_RDONLY|vfs.NoFollow, 0)
		if err == nil {
			dir.OnCreate(f)
			f.Close()
		}
	}
}

// HasAccessOf reports whether a file has the group and the read bits of another one.
func HasAccessOf(info, model fs.FileInfo) bool {
	return groupOf(info) == groupOf(model) && info.Mode()&readBits == model.Mode()&readBits
}

// CopyMode gives a directory the group and the whole mode of another one, which is at modelPath.
func CopyMode(dir *vfs.Dir, model fs.FileInfo, modelPath string) error {
	f, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err == nil {
		setAccess(f, info, groupOf(model), modeWithoutACL(model, modelPath))
	}
	return err
}

// modeWithoutACL returns the mode of the file at path, which info describes, for use on another file. If the file has a POSIX
// ACL, its group bits are the mask of the ACL. They are dropped, because on the other file they would let the whole group in.
func modeWithoutACL(info fs.FileInfo, path string) fs.FileMode {
	if info.Mode()&0o070 != 0 && hasACL(path) {
		return info.Mode() &^ 0o070
	}
	return info.Mode()
}

// setAccess sets the group and the mode of the open file that info describes. If the group cannot be set, its bits are
// dropped, because they would apply to another group. Some file systems allow neither change, which is no error.
func setAccess(f vfs.File, info fs.FileInfo, group int, mode fs.FileMode) {
	file, ok := f.(interface {
		Chown(uid, gid int) error
		Chmod(fs.FileMode) error
	})
	if !ok {
		return
	}
	if groupOf(info) != group && file.Chown(-1, group) != nil {
		mode &^= 0o070 | fs.ModeSetgid
	}
	if mode != info.Mode() {
		_ = file.Chmod(mode)
	}
}

// groupOf returns the group of a file, or -1 on a file system in memory.
func groupOf(info fs.FileInfo) int {
	if of, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(of.Gid)
	}
	return -1
}
