package manifest

import (
	"io/fs"
	"os"
	"slices"
	"sync"
	"syscall"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// This file gives new files the group, the mode and the POSIX ACL of an existing file, the model.
// An acl (see acl.go) is nil for a file without one. If a step fails, fewer users get access, never
// more.
//
// Within a database, the model is MANIFEST, much as SQLite's journals inherit their permissions
// from the database file. The directory has no say, because a volume often has mode 0777, or a
// default ACL for other users. Only the permission to read is inherited:
//
//	MANIFEST   new file   new folder
//	rw-------  rw-------  rwx------
//	rw-r-----  rw-r-----  rwxr-x---
//	rw-rw-r--  rw-r--r--  rwxr-xr-x
//
// Nobody but the owner may write, because any other writer could be misled by a link that the owner
// has put into the database (see engine.OwnerError).

// These are parts of a file mode. If the file has an ACL, the group bits are its mask: an upper
// limit for the file's group, and for each user and group that the ACL names.
const (
	groupBits = 0o070
	otherBits = 0o007
	groupRead = 0o040
	otherRead = 0o004
	readBits  = groupRead | otherRead
)

// GroupLost is the end of the warning that new files could not be given the group of the database.
const GroupLost = "its group cannot read the new files, because you are not in that group; join it, then repeat chgrp -R and chmod -R g+rX"

// InheritAccess makes the files and folders that are created in dir readable for the users who can
// read the database in from. Both directories are on fsys. If a new file cannot be given the
// database's group, and that locks the group out, tell receives a warning, at most once.
func InheritAccess(fsys vfs.FS, dir, from *vfs.Dir, tell func(string)) {
	if fsys != vfs.OS {
		return
	}
	var once sync.Once
	dir.OnCreate = func(f vfs.File) {
		locksOutGroup := Share(f, from.SystemPath("."), from.Stat)
		if locksOutGroup {
			once.Do(func() { tell(from.Path() + ": " + GroupLost) })
		}
	}
}

// ShareSegments applies InheritAccess to the segments in log/ that begin after a revision. The log
// library creates those files itself, so dir.OnCreate is not called for them.
func ShareSegments(dir *vfs.Dir, after engine.Rev) {
	if dir.OnCreate == nil {
		return
	}
	// After an error, a segment merely stays private.
	firstRevs, _, _ := log.ListSegments(dir, log.Dir)
	for _, first := range firstRevs {
		if first <= after {
			continue
		}
		f, err := dir.OpenFile(ospath.Join(log.Dir, log.SegmentName(first)), os.O_RDONLY|vfs.NoFollow, 0)
		if err == nil {
			dir.OnCreate(f)
			f.Close()
		}
	}
}

// Share gives a new file or folder the group and the read permissions of MANIFEST, which it looks
// up with stat in the directory at path. If that fails, the file stays private. Share reports
// whether the group is left without the access that it should have.
func Share(f vfs.File, path string, stat func(name string) (fs.FileInfo, error)) (locksOutGroup bool) {
	model, err := stat(File)
	if err != nil {
		model, err = stat(CopyFile)
	}
	if err != nil {
		return false
	}
	info, err := f.Stat()
	file, isSystemFile := f.(systemFile)
	if err != nil || !isSystemFile {
		return false
	}

	wanted := access{
		group: groupOf(model),
		mode:  inheritedMode(info, model),
		acl:   aclAt(ospath.Join(path, model.Name())).readOnly(info),
	}
	isModeEnough := wanted.acl == nil && HasAccessOf(info, model)
	if isModeEnough && !hasACL(file.Fd()) {
		return false
	}

	hasGroup := wanted.applyTo(file, info)
	return !hasGroup && wanted.favorsGroup()
}

// HasAccessOf reports whether a file has the group and the read bits of another one.
func HasAccessOf(info, model fs.FileInfo) bool {
	return groupOf(info) == groupOf(model) && info.Mode()&readBits == model.Mode()&readBits
}

// inheritedMode returns the mode for the new file that info describes. Its owner keeps all
// permissions. The group and the others may read it if they may read the model.
func inheritedMode(info, model fs.FileInfo) fs.FileMode {
	private := info.Mode() &^ (groupBits | otherBits)
	return private | withSearch(model.Mode()&readBits, info)
}

// withSearch returns the read bits unchanged for a file. For a folder, it adds the matching execute
// bits, so that a user who may read the folder may also enter it.
func withSearch(read fs.FileMode, info fs.FileInfo) fs.FileMode {
	if !info.IsDir() {
		return read
	}
	// In rwx, x is two bits below r.
	search := read >> 2
	return read | search
}

// CopyMode gives a directory the group, the whole mode and the ACL of another one, which is at
// modelPath.
func CopyMode(dir *vfs.Dir, model fs.FileInfo, modelPath string) error {
	f, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}

	wanted := access{group: groupOf(model), mode: model.Mode(), acl: aclAt(modelPath)}
	if file, ok := f.(systemFile); ok {
		wanted.applyTo(file, info)
	}
	return nil
}

// KeepAccess gives a new file the group, the mode and the ACL of the file at oldPath, which it is
// about to replace. It drops the entries that the new file has inherited from a default ACL,
// because the owner may have removed them from the old file. If the group cannot be set, the group
// of the new file gets no more access than all other users.
func KeepAccess(f *os.File, old fs.FileInfo, oldPath string) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	mode := old.Mode().Perm()
	list := aclAt(oldPath)

	hasGroup := trySetGroup(f, info, groupOf(old))
	if !hasGroup {
		list = list.withGroupAtMost(mode & otherBits)
	}

	// Without an ACL, the group bits were meant for the old group. With an ACL, they were meant as
	// its mask. If the new file lacks that group or that ACL, the same bits would admit the wrong
	// users.
	aclErr := setACL(f.Fd(), list)
	admitsWrongGroup := !hasGroup && list == nil
	if aclErr != nil || admitsWrongGroup {
		mode = limitGroupToOthers(mode)
	}
	return f.Chmod(mode)
}

// limitGroupToOthers takes from the group each permission that other users lack. For example,
// rw-rw-r-- becomes rw-r--r--.
func limitGroupToOthers(mode fs.FileMode) fs.FileMode {
	allowed := (mode & otherBits) << 3
	forbidden := groupBits &^ allowed
	return mode &^ forbidden
}

// An access says who may use a file.
type access struct {
	group int
	mode  fs.FileMode
	acl   acl
}

// favorsGroup reports whether the group may read although other users may not.
func (a access) favorsGroup() bool {
	isDeniedByACL := a.acl != nil && slices.Equal(a.acl, a.acl.withoutGroup())
	return a.mode&readBits == groupRead && !isDeniedByACL
}

// applyTo changes the open file that info describes, and reports whether it has the wanted group.
// If the group or the ACL cannot be set, it drops the permissions that would then apply to the
// wrong users. Some file systems allow no such change, which is no error.
func (a access) applyTo(file systemFile, info fs.FileInfo) (hasGroup bool) {
	mode, list := a.mode, a.acl
	hasGroup = trySetGroup(file, info, a.group)
	if !hasGroup {
		mode &^= fs.ModeSetgid
		list = list.withoutGroup()
	}

	aclErr := setACL(file.Fd(), list)
	admitsWrongGroup := !hasGroup && list == nil
	if aclErr != nil || admitsWrongGroup {
		mode &^= groupBits
	}

	if mode != info.Mode() {
		_ = file.Chmod(mode)
	}
	return hasGroup
}

// A systemFile is a file of the operating system, as opposed to one in memory.
type systemFile interface {
	Chown(uid, gid int) error
	Chmod(fs.FileMode) error
	Fd() uintptr
}

// trySetGroup gives a group to the open file that info describes. It fails, and returns false, if
// the user is not a member, for example.
func trySetGroup(file systemFile, info fs.FileInfo, group int) bool {
	const sameOwner = -1
	return groupOf(info) == group || file.Chown(sameOwner, group) == nil
}

// noGroup is the group of a file in memory.
const noGroup = -1

func groupOf(info fs.FileInfo) int {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(stat.Gid)
	}
	return noGroup
}
