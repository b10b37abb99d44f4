package backups

import (
	"context"
	"errors"
	"os"

	"kvsh/engine"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/vfs"
)

// A plain snapshot has parity, from which a bad sector can be rebuilt. A restore or a repair treats
// a damaged file that its parity rebuilds in full much like a compressed one, and reads a temporary
// intact copy. Everything else, such as a listing or pruning, still sees the damage.

// RebuiltText returns the warning for a restore from the damaged snapshot at path.
func RebuiltText(path string) string {
	return path + " is damaged, but its parity has rebuilt everything in it"
}

// canRebuild reports whether the file at path is a damaged snapshot that its parity rebuilds in
// full.
func canRebuild(path string) bool {
	_, ok := snapshotfile.Rebuild(context.Background(), path)
	return ok
}

// listForRestore is like List, but also describes the files that need their parity to be opened.
func listForRestore(dir string) ([]Backup, error) {
	all, err := List(dir)
	for i := range all {
		all[i].readRebuilt(context.Background())
	}
	Sort(all)
	return all, err
}

// readRebuilt gets the metadata of a file that is too damaged for Read, if its parity rebuilds it.
func (b *Backup) readRebuilt(ctx context.Context) {
	if b.Encoding != Plain || !errors.Is(b.Err, engine.ErrDamaged) {
		return
	}
	if rebuilt, ok := snapshotfile.Rebuild(ctx, b.Path); ok {
		b.setInfo(rebuilt.Info)
	}
}

// HasDamagedParity reports whether a backup that has passed Verify has lost its protection against
// a bad sector.
func (b *Backup) HasDamagedParity(ctx context.Context) bool {
	return errors.Is(b.verifyParity(ctx), engine.ErrDamaged)
}

var errNoParity = errors.New("the snapshot has no parity")

// verifyParity returns errNoParity or an engine.ErrDamaged if a plain snapshot is not protected
// against a bad sector.
func (b *Backup) verifyParity(ctx context.Context) error {
	t, err := snapshotfile.Open(vfs.OS, b.Path)
	if err != nil {
		return nil // The file is compressed or encrypted.
	}
	defer t.Release()
	if !t.Info.HasParity() {
		return errNoParity
	}
	return t.VerifyParity(ctx)
}

// Rebuild reports whether the source is a damaged plain snapshot that its parity can rebuild. If
// so, it sets s.Copy to write the rebuilt snapshot, unless s.Copy is set already.
func (s *Source) Rebuild(ctx context.Context) bool {
	if s.Encoding != Plain {
		return false
	}
	rebuilt, ok := snapshotfile.Rebuild(ctx, s.Path)
	if ok && s.Copy == nil {
		s.Copy = func(_ context.Context, dir string) (*vfs.Unlinked, error) { return rebuilt.Copy(dir) }
	}
	return ok
}

// WithRebuilt calls use with the path of an intact copy of the plain snapshot at path, if that is
// damaged and can be rebuilt. Otherwise it passes path itself.
func WithRebuilt(ctx context.Context, path string, use func(path string) error) error {
	rebuilt, ok := snapshotfile.Rebuild(ctx, path)
	if !ok {
		return use(path)
	}
	intact, err := rebuilt.Copy(os.TempDir())
	if err != nil {
		return err
	}
	defer intact.Close()
	return use(intact.Path)
}
