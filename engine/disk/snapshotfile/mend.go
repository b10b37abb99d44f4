package snapshotfile

import (
	"context"
	"io"
	"path/filepath"

	"kvsh/engine/disk/table"
	"kvsh/engine/internal/unpack"
	"kvsh/engine/vfs"
)

// A Mended is a damaged snapshot file that its parity rebuilds in full.
type Mended struct {
	Info
	fsys *vfs.Patched
}

// Mend reads the plain snapshot at path. If the file is damaged, and passes every check once its
// parity has rebuilt the bad sectors, Mend returns that result. It returns false for a snapshot
// that can be read as it is, and for one with more damage. It does not change the file.
func Mend(ctx context.Context, path string) (_ Mended, ok bool) {
	fsys := &vfs.Patched{FS: vfs.OS}
	if _, wasUnreadable := table.Mend(ctx, fsys, path); !wasUnreadable {
		return Mended{}, false
	}
	t, err := Open(fsys, path)
	if err != nil {
		return Mended{}, false
	}
	defer t.Release()
	return Mended{Info: Describe(path, t), fsys: fsys}, unpack.Verify(ctx, t) == nil
}

// Copy writes the intact snapshot to an unlinked file on the file system of dir. The caller must
// close the result.
func (m Mended) Copy(dir string) (*vfs.Unlinked, error) {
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
