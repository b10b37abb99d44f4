package dbconn

import (
	"context"
	"errors"
	"io/fs"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/remote"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/manifest"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"

	"golang.org/x/sys/unix"
)

// A database on a server exists from its first commit. Create commits the deletion of this key. Its
// column family is reserved, so the log does not show that commit.
const (
	initFamily = ".init"
	initKey    = "created"
)

// Create creates an empty database, or reports that the database already existed. It fails wherever
// a first write would fail, except that it creates a missing directory in strict mode too. A dry run
// returns the same errors, as far as they can be predicted without writing.
func (c *Conn) Create(ctx context.Context) (existed bool, err error) {
	key, _ := c.host.Key()
	if key.Path == "" {
		return false, dbpath.ErrNoName
	}
	if err := c.CheckWritable(); err != nil {
		return false, err
	}

	err = c.acceptExisting(ctx, key)
	switch {
	case err == nil:
		return true, nil
	case !errors.Is(err, engine.ErrNoDatabase):
		return false, err
	case c.options.DryRun:
		return false, checkCreatable(key.Path)
	}
	return false, c.createNew(ctx)
}

// acceptExisting returns nil if there is a database, and engine.ErrNoDatabase if there is none. It
// does not ask the open store, which reads as empty if it was opened for a first write.
func (c *Conn) acceptExisting(ctx context.Context, key OpenKey) error {
	store, err := c.host.Open(key, ToRead)
	if err != nil {
		return err
	}
	defer store.Close()
	if dbpath.IsSnapshot(key.Path) {
		return engine.ErrReadOnly
	}

	rev, err := engine.NewestRev(ctx, store)
	if err != nil {
		return err
	}
	isDirectory := dbpath.CheckHasFiles(key.Path) == nil
	mayBeUnfinished := isDirectory && rev == 0
	if !mayBeUnfinished || c.options.DryRun {
		return nil
	}
	return finishCreation(ctx, store, vfs.At(vfs.OS, key.Path))
}

// finishCreation completes a directory whose creation may have been killed in its last steps. Such
// a database works, but it may have only the copy of MANIFEST, and may not survive a power failure.
func finishCreation(ctx context.Context, store Store, dir *vfs.Dir) error {
	if _, err := dir.Stat(manifest.File); errors.Is(err, fs.ErrNotExist) {
		// Any writer replaces the file, even if it writes nothing.
		return store.Update(ctx, func(engine.Tx) error { return nil })
	}
	_ = dir.SyncDir(".") // This fails on some read-only file systems, which need no sync.
	return nil
}

// createNew creates the database, unless another process has just done so.
func (c *Conn) createNew(ctx context.Context) error {
	c.options.MayCreate = true
	store, err := c.OpenDirect(ToWrite)
	if err != nil {
		return err
	}

	if db, isLocal := store.(*local.DB); isLocal {
		_, err := db.ID(manifest.WithInit(ctx)) // This creates the database.
		return err
	}
	return store.Update(ctx, func(tx engine.Tx) error {
		// The read makes this transaction conflict with another Create, so that only one commits.
		tx = tx.In(initFamily)
		if _, err := tx.Get(initKey); err != nil && !errors.Is(err, engine.ErrNotFound) {
			return err
		}
		if tx.Rev() > 0 {
			return nil
		}
		if err := tx.Set(initKey, nil); err != nil {
			return err
		}
		return tx.Delete(initKey)
	})
}

// checkCreatable is the dry run of createNew.
func checkCreatable(path string) error {
	if dbpath.IsURL(path) {
		return nil
	}

	// Open looks for other files and for the parent directory, and creates nothing.
	db, err := local.Open(path, local.Options{})
	if err != nil {
		return err
	}
	defer db.Close()
	if err := manifest.CheckLocation(vfs.OS, path); err != nil {
		return err
	}

	dir := vfs.At(vfs.OS, path)
	if _, err := dir.Stat("."); err != nil {
		return checkWriteAccess("mkdir", path, ospath.Parent(path))
	}
	if err := manifest.MayWrite(dir); err != nil {
		return err
	}
	if manifest.IsHalfRestored(dir) {
		return engine.ErrRestoring
	}
	return checkWriteAccess("create", path, path)
}

// checkWriteAccess returns the error of an operation on path if this process cannot create files in
// dir.
func checkWriteAccess(op, path, dir string) error {
	if err := unix.Access(dir, unix.W_OK|unix.X_OK); err != nil {
		return &fs.PathError{Op: op, Path: path, Err: err}
	}
	return nil
}

// IsUnwritten reports whether a database exists, but has never been written to. A database whose
// keys were all deleted does not count. If the database cannot be read, IsUnwritten reports false.
func IsUnwritten(ctx context.Context, r Reader) bool {
	rev, err := NewestRev(ctx, r)
	if err != nil {
		return false
	}
	_, isServer := r.(remote.Store)
	if !isServer || rev != 1 {
		return rev == 0
	}

	// The database is on a server and has one commit. If Create made it, initKey has a version.
	for _, err := range r.Versions(ctx, initFamily, initKey) {
		return err == nil
	}
	return false
}

// IsFreshFromInit reports whether the open database IsUnwritten, and was made by Create.
func (c *Conn) IsFreshFromInit(ctx context.Context) bool {
	if path := c.openedAs.Path; !dbpath.IsURL(path) {
		man, err := readManifest(path)
		if err != nil || !man.IsFromInit() {
			return false
		}
	}
	return IsUnwritten(ctx, c.store)
}

// readManifest returns the manifest of the directory at path.
func readManifest(path string) (*manifest.Manifest, error) {
	if err := dbpath.CheckHasFiles(path); err != nil {
		return nil, err
	}
	return manifest.Read(vfs.At(vfs.OS, path))
}
