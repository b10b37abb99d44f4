package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// When root restores a database for another user (an owner), it takes on that user's identity with
// owner.do. Otherwise the user could redirect root's writes with a symbolic link. But the user may
// lack some permissions that a restore needs, so root does these steps itself:
//
//   - It copies the snapshot, which the user may be unable to read.
//   - It enters the parent directory of the database, if a directory further up is closed to the
//     user, as /var/lib/docker is.
//   - It creates and renames directories in that parent, such as /var/lib, where the user may be
//     unable to write. These steps touch only the entries of the parent, and follow no link.

// An installer creates or replaces the database at the path name from a snapshot file. If the
// process has changed its working directory, dir is the path from the original one to the current
// one. Otherwise dir is empty.
type installer func(snapshot, dir, name string, options backup.Options) error

// restoreForUser lets root restore source at target, as a database that belongs to user. It calls
// install with the identity of that user.
func restoreForUser(ctx context.Context, user owner, source backups.Source, target string, options backup.Options, install installer) error {
	snapshot, err := temporaryCopyOf(ctx, source)
	if err != nil {
		return backups.WithPath(source.Path, err)
	}
	defer snapshot.Close()

	// If the user cannot reach the parent by its path, work from inside it.
	dir, name := "", target
	if !user.canEnter(ospath.Dir(target)) {
		goBack, err := changeDirectory(ospath.Dir(target))
		if err != nil {
			return err
		}
		defer goBack()
		if !user.canEnter(".") {
			return closedParentError(user, target)
		}
		dir, name = filepath.Split(target)
	}

	parent, err := os.OpenRoot(ospath.Dir(name))
	if err != nil {
		return err
	}
	defer parent.Close()
	if buildDir, ok := buildDirectoryFor(parent, filepath.Base(name)); ok {
		isCreated, err := user.createDirectory(parent, buildDir)
		if isCreated {
			// This succeeds only if the restore has failed and left the directory empty.
			defer parent.Remove(buildDir)
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		options.InParent = user.asRoot
	}

	return user.do(func() error { return install(snapshot.Path, dir, name, options) })
}

// temporaryCopyOf returns a plain snapshot of the source in a file that has no name.
func temporaryCopyOf(ctx context.Context, source backups.Source) (*vfs.Unlinked, error) {
	if source.Copy != nil {
		return source.Copy(ctx, os.TempDir())
	}
	return backups.UnpackFile(ctx, source.Path, os.TempDir(), nil)
}

// changeDirectory makes dir the working directory, until the caller calls goBack.
func changeDirectory(dir string) (goBack func(), err error) {
	original, err := os.Open(".")
	if err != nil {
		return nil, err
	}
	if err := os.Chdir(dir); err != nil {
		original.Close()
		return nil, err
	}
	goBack = func() {
		_ = original.Chdir()
		original.Close()
	}
	return goBack, nil
}

// closedParentError returns the error for a user who may not even enter the parent of target, which
// must be the working directory.
func closedParentError(user owner, target string) error {
	const groupMayEnter = 0o010
	ownerErr := &engine.OwnerError{Path: target, UID: user.uid, User: user.name()}
	if info, err := os.Stat("."); err == nil && info.Mode()&groupMayEnter != 0 {
		// The usual hint to use sudo may help, because the user may have access through a group
		// that root does not know of.
		return ownerErr
	}
	hint := fmt.Sprintf("let %s read and enter %s, or restore to a new database with --to",
		ownerErr.User, ospath.Dir(target))
	return &exit.Error{Err: ownerErr, Hint: notice.Hint(hint)}
}

// buildDirectoryFor returns the entry of parent in which a restore builds the database called name:
// name itself for a new database, and NAME.kvsh-new for a replacement. ok is false if name is a
// link or a file, for which root prepares nothing.
func buildDirectoryFor(parent *os.Root, name string) (_ string, ok bool) {
	info, err := parent.Lstat(name)
	switch {
	case err != nil:
		return name, true
	case info.IsDir():
		return name + manifest.FreshSuffix, true
	}
	return "", false
}

// createDirectory creates an empty directory in parent that belongs to o. If the name is taken, the
// error is fs.ErrExist. isCreated is valid even if there is an error.
func (o owner) createDirectory(parent *os.Root, name string) (isCreated bool, err error) {
	if err := parent.Mkdir(name, 0o700); err != nil {
		return false, err
	}
	return true, o.takeOverEmpty(parent, name)
}

// takeOverEmpty makes o the owner of a directory that root has just created in parent. It checks
// what it has opened, because another user may have put something else under that name.
func (o owner) takeOverEmpty(parent *os.Root, name string) error {
	dir, err := parent.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer dir.Close()

	opened, err := dir.Stat()
	if err != nil {
		return err
	}
	named, err := parent.Lstat(name)
	if err != nil {
		return err
	}
	_, err = dir.ReadDir(1)
	isEmpty := err == io.EOF
	if !isEmpty || !os.SameFile(opened, named) {
		return engine.Errorf(engine.ErrShared, "a link or another directory has taken the place of %s", dir.Name())
	}

	// Some mounts show the same owner for every file.
	isOwnerAlready := int(opened.Sys().(*syscall.Stat_t).Uid) == o.uid
	if isOwnerAlready {
		return nil
	}
	return dir.Chown(o.uid, o.gid)
}
