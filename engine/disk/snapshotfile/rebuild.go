package snapshotfile

import (
	"context"
	"io"
	"path/filepath"

	"kvsh/engine/disk/table"
	"kvsh/engine/internal/unpack"
	"kvsh/engine/vfs"
)

// Rebuilt describes a damaged snapshot file whose bad sectors were all reconstructed from parity.
type Rebuilt struct {
	Info
	fsys *vfs.Patched
}

// Rebuild reads the plain snapshot at path. If the file is damaged, and passes every check once its
// parity has rebuilt the bad sectors, Rebuild returns that result. It returns false for a snapshot
// that can be read as it is, and for one with more damage. It does not change the file.
func Rebuild(ctx context.Context, path string) (_ Rebuilt, ok bool) {
	fsys := &vfs.Patched{FS: vfs.OS}
	if _, wasUnreadable := table.Rebuild(ctx, fsys, path); !wasUnreadable {
		return Rebuilt{}, false
	}
	t, err := Open(fsys, path)
	if err != nil {
		return Rebuilt{}, false
	}
	defer t.Release()
	return Rebuilt{Info: Describe(path, t), fsys: fsys}, unpack.Verify(ctx, t) == nil
}

// Copy writes the intact snapshot to an unlinked file on the file system of dir. The caller must
// close the result.
func (m Rebuilt) Copy(dir string) (*vfs.Unlinked, error) {
	in, err := m.fsys.Open(m.Path)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return vfs.WriteUnlinked(dir, filepath.Base(m.Path), func(out io.Writer) error {
		_, err := io.Copy(out, io.NewSectionReader(in, 0, m.Size))
		return err
	})
}
