package dbconn

import (
	"context"
	"errors"
	"io/fs"

	"kvsh/cmd/internal/dbpath"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/local"
	"kvsh/engine/ospath"
	"kvsh/engine/remote"
	"kvsh/engine/vfs"

	"golang.org/x/sys/unix"
)

// A database on a server exists only from its first commit. To make that commit without adding
// data, Create sets and deletes the key initKey. initFamily is a reserved column family, so the log
// does not show the commit.
const (
	initFamily = ".init"
	initKey    = "created"
)

// Create implements kvsh init. It creates an empty database, or reports that the database already
// existed. It fails wherever a first write would fail, except that it creates a missing directory
// in strict mode too. A dry run returns the same errors, as far as they can be predicted without
// writing.
//
// On a network file system, Create also makes this host the writer of the database.
func (c *Conn) Create(ctx context.Context) (existed bool, err error) {
	key, _ := c.host.Key()
	if key.Path == "" {
		return false, dbpath.ErrNoName
	}
	if err := c.CheckWritable(); err != nil {
		return false, err
	}

	// Take over first, because a damaged database may not open.
	if err := c.takeOver(key.Path); err != nil {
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
	if err := c.createNew(ctx); err != nil {
		return false, err
	}
	return false, c.takeOver(key.Path)
}

// takeOver calls manifest.TakeOver for a directory, except in a dry run.
func (c *Conn) takeOver(path string) error {
	if c.options.DryRun || dbpath.CheckHasFiles(path) != nil {
		return nil
	}
	return manifest.TakeOver(vfs.At(vfs.OS, path))
}

// acceptExisting returns nil if there is a database, and engine.ErrNoDatabase if there is none.
// Except in a dry run, it completes a directory whose creation was interrupted.
//
// It opens a store of its own. The Conn's store may have been opened for a first write, and would
// then present a missing database as an empty one.
func (c *Conn) acceptExisting(ctx context.Context, key OpenKey) error {
	store, err := c.host.Open(key, ToRead)
	if err != nil {
		return err
	}
	defer store.Close()
	if dbpath.IsSnapshot(key.Path) {
		return engine.ErrReadOnly
	}

	if err := remote.CheckCreate(ctx, store); err != nil {
		return err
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
// a database works, but it may have only the spare copy of the file MANIFEST, and may not survive a
// power failure.
func finishCreation(ctx context.Context, store Store, dir *vfs.Dir) error {
	if _, err := dir.Stat(manifest.File); errors.Is(err, fs.ErrNotExist) {
		// Any write transaction restores MANIFEST, even an empty one.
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
		return db.Init(ctx)
	}
	return store.Update(ctx, func(tx engine.Tx) error {
		// The read makes this transaction conflict with another Create, so that only one commits.
		tx = tx.In(initFamily)
		if _, err := tx.Get(initKey); err != nil && !errors.Is(err, engine.ErrNotFound) {
			return err
		}
		if tx.Rev() > 0 {
			// Another process has already made the first commit.
			return nil
		}
		if err := tx.Set(initKey, nil); err != nil {
			return err
		}
		return tx.Delete(initKey)
	})
}

// checkCreatable is the dry run of createNew. For a URL, acceptExisting has asked the server.
func checkCreatable(path string) error {
	if dbpath.IsURL(path) {
		return nil
	}

	// Open fails if the directory holds other files or has no parent. It creates nothing.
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

// checkWriteMayCreate returns the error with which the first write would refuse to create a missing
// database, because a restore was interrupted or the directory is on a network file system.
func (c *Conn) checkWriteMayCreate() error {
	key, _ := c.host.Key()
	dir := vfs.At(vfs.OS, key.Path)
	if dbpath.CheckHasFiles(key.Path) != nil || manifest.Exists(dir) {
		return nil
	}
	if !c.options.MayCreate {
		if err := manifest.CheckNotOnNetwork(key.Path); err != nil {
			return err
		}
	}
	return manifest.CheckNotHalfRestored(dir)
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

// IsFreshFromInit reports whether Create made the open database, and nothing has been written to it
// since.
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
