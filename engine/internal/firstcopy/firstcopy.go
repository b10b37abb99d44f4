// Package firstcopy creates a database from a snapshot that arrives as a stream, which is how a
// replica gets its first copy. A new database is built at its final path, in a directory that
// backup.BeginRestore has locked. To replace a database, backup.Replace provides a directory beside
// it, and then swaps the two.
package firstcopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/digest"
	"kvsh/engine/internal/unpack"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// Receive creates a copy of a database at path from a snapshot that it reads from in. It passes the
// manifest of the copy to begin before writing it, and begin may change it or refuse it.
//
// If there is a database at path, Receive returns engine.ErrExists, unless replace is set. In that
// case it builds the copy beside the database, calls complete with the path of the copy, and then
// swaps the two. kept is the new path of the old database. If nothing is replaced, complete is not
// called, and kept is empty.
func Receive(ctx context.Context, in io.Reader, path string, replace bool, begin func(*manifest.Manifest) error, complete func(path string) error, o backup.Options) (kept string, err error) {
	o.FS = vfs.OrOS(o.FS)
	path = ospath.Clean(ospath.ResolveLinks(path))

	if replace && manifest.Exists(vfs.At(o.FS, path)) {
		prepare := func(newDir *vfs.Dir, unlock func()) error {
			if err := receiveInto(ctx, in, newDir, begin, o); err != nil {
				return err
			}
			// complete may open the copy and write to it, so release the copy's write lock.
			unlock()
			if err := complete(newDir.Path()); err != nil {
				return err
			}
			forgetBootID(newDir)
			return nil
		}
		return backup.Replace(ctx, path, o, prepare, nil)
	}

	dir, end, err := backup.BeginRestore(ctx, path, o)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	defer end()
	return "", receiveInto(ctx, in, dir, begin, o)
}

// receiveInto creates a database in a locked directory from the snapshot in a stream. It calls
// begin before it writes the manifest.
func receiveInto(ctx context.Context, in io.Reader, dir *vfs.Dir, begin func(*manifest.Manifest) error, o backup.Options) error {
	man, err := unpackStream(ctx, in, dir, o)
	if err != nil {
		return err
	}
	if err := begin(man); err != nil {
		return err
	}
	return digest.Create(ctx, dir, man, o.BootOf(dir))
}

// unpackStream verifies the snapshot in a stream, and unpacks it into tables/ of a new database. It
// returns the manifest for that database.
func unpackStream(ctx context.Context, in io.Reader, dir *vfs.Dir, o backup.Options) (*manifest.Manifest, error) {
	// A snapshot is read from both ends, so store it in a file first.
	if err := manifest.MakeFolders(dir, table.Dir); err != nil {
		return nil, err
	}
	temp := ospath.Join(table.Dir, "snapshot.tmp")
	file, err := dir.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	_, copyErr := io.Copy(file, in)
	if err := vfs.Finish(file, copyErr); err != nil {
		return nil, err
	}

	snapshot, err := snapshotfile.Open(dir, temp)
	if err != nil {
		return nil, err
	}
	defer snapshot.Release()
	if err := snapshot.VerifyChecksums(ctx); err != nil {
		return nil, err
	}
	tables, err := unpack.State(ctx, snapshot, dir, o.Clock())
	if err != nil {
		return nil, err
	}

	// Record which copy of the database, in which directory, has sent the snapshot.
	man := snapshotfile.NewCopy(snapshot, tables, o.Clock())
	man.Set(manifest.SettingSender, fmt.Sprintf("%x %s", snapshot.Info.Copy, manifest.PlaceIn(man.Settings)))
	return man, errors.Join(dir.Remove(temp), dir.SyncDir(table.Dir))
}

// forgetBootID clears the boot ID in the MARK of a database that is about to be swapped in. This
// process may be killed right after the swap, before it has synced the parent directory, so the
// first writer must sync it. When the log is not empty, as here, a writer's recovery does that only
// if MARK has no boot ID.
func forgetBootID(dir *vfs.Dir) {
	file, _ := log.OpenMark(dir, os.O_RDWR)
	if file == nil {
		return
	}
	defer file.Close()
	log.ChangeMark(file, func(m *log.Mark) { m.Boot = vfs.BootID{} })
}
