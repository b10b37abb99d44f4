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

// Create creates an empty database, unless another process has just done so. It refuses what a
// first write refuses, except that strict mode needs no directory. There is no dry run; see
// CheckCreatable.
func (c *Conn) Create(ctx context.Context) error {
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

// FinishCreate completes the open database if its creation was killed in the last steps. Such a
// directory works, but it may lack MANIFEST, which has a copy, and may not survive a power failure.
func (c *Conn) FinishCreate(ctx context.Context) error {
	path := c.openedAs.Path
	if c.options.DryRun || dbpath.CheckHasFiles(path) != nil || !IsUnwritten(ctx, c.store) {
		return nil
	}

	dir := vfs.At(vfs.OS, path)
	if _, err := dir.Stat(manifest.File); errors.Is(err, fs.ErrNotExist) {
		// Any writer replaces the file, even if it writes nothing.
		return c.store.Update(ctx, func(engine.Tx) error { return nil })
	}
	_ = dir.SyncDir(".") // This fails on some read-only file systems, which need no sync.
	return nil
}

// CheckCreatable returns the error that Create would return for a path without a database, as far
// as that is known without a write.
func CheckCreatable(path string) error {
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

// IsUnwritten reports whether a database exists, but has never been written to. Unlike one whose
// keys were all deleted, it has no history either. After an error, it reports false.
func IsUnwritten(ctx context.Context, r Reader) bool {
	rev, err := NewestRev(ctx, r)
	if err != nil {
		return false
	}
	if _, isServer := r.(remote.Store); !isServer || rev != 1 {
		return rev == 0
	}

	// The only commit on a server may be that of Create.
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
