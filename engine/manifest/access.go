package manifest

import (
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/vfs"
)

// MANIFEST decides who may read a database. New files take its group and its read bits, as the journals of SQLite take the
// permissions of the database file. The directory has no say, because a volume often has mode 0777.

const readBits = 0o044 // of the group and of others

// InheritAccess makes the files and folders that are created in dir readable for the users who can read the database in
// from. Both directories are on fsys. It calls tell once if a group loses its access.
func InheritAccess(fsys vfs.FS, dir, from *vfs.Dir, tell func(string)) {
	if fsys != vfs.OS {
		return
	}
	var once sync.Once
	dir.OnCreate = func(f vfs.File) {
		if Share(f, from.SystemPath("."), from.Stat) {
			once.Do(func() { tell(from.Path() + ": " + GroupLost) })
		}
	}
}

// GroupLost ends the notice that new files could not be given the group of the database.
const GroupLost = "its group cannot read the new files, because you are not in that group; join it, then repeat chgrp -R and chmod -R g+rX"

// Share gives a new file or folder the group and the read bits of MANIFEST, which it looks up with stat in the directory at
// path. If that fails, the file stays private. It reports whether the group is left without the access that it should have.
func Share(f vfs.File, path string, stat func(name string) (fs.FileInfo, error)) (locksOutGroup bool) {
	model, err := stat(File)
	if err != nil {
		model, err = stat(CopyFile)
	}
	if err != nil {
		return false
	}
	info, err := f.Stat()
	if err != nil || HasAccessOf(info, model) {
		return false
	}
	bits := modeWithoutACL(model, filepath.Join(path, model.Name())) & readBits
	if info.IsDir() {
		bits |= bits >> 2 // a user who may read a folder may also enter it
	}
	hasGroup := setAccess(f, info, groupOf(model), info.Mode()&^0o077|bits)
	return !hasGroup && bits&readBits == 0o040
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
func setAccess(f vfs.File, info fs.FileInfo, group int, mode fs.FileMode) (hasGroup bool) {
	file, ok := f.(interface {
		Chown(uid, gid int) error
		Chmod(fs.FileMode) error
	})
	if !ok {
		return false
	}
	hasGroup = groupOf(info) == group || file.Chown(-1, group) == nil
	if !hasGroup {
		mode &^= 0o070 | fs.ModeSetgid
	}
	if mode != info.Mode() {
		_ = file.Chmod(mode)
	}
	return hasGroup
}

// groupOf returns the group of a file, or -1 on a file system in memory.
func groupOf(info fs.FileInfo) int {
	if of, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(of.Gid)
	}
	return -1
}
