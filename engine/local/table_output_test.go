package local

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"syscall"
	"testing"

	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// writeWide writes a table of a few megabytes with one huge value.
func writeWide(fsys vfs.FS, path string) (err error) {
	w, err := table.NewWriter(fsys, path, table.Options{ID: 1, Kind: table.KindFlush})
	if err != nil {
		return err
	}
	defer w.Abort()
	for i := range 3000 {
		size := 1000
		if i == 1500 {
			size = 3 << 20
		}
		v := table.Version{Key: fmt.Appendf(nil, "%06d", i), Value: bytes.Repeat([]byte("v"), size), Size: size, Rev: 1}
		if err := w.Add(&v); err != nil {
			return err
		}
	}
	_, err = w.Finish()
	return err
}

// If any call of the file system fails while a table is written, the writer returns an error and
// leaves no file.
func TestTableOutputFaults(t *testing.T) {
	for _, errno := range []syscall.Errno{syscall.EIO, 0} {
		for at := 1; ; at++ {
			path := filepath.Join(t.TempDir(), "t")
			fsys := &fixture.FaultFS{FS: vfs.OS, Fault: fixture.Fault{At: at, Times: 1, Err: errno}}
			panicked := false
			err := func() (err error) {
				defer func() {
					if p := recover(); p != nil {
						if p != (fixture.Killed{}) {
							panic(p)
						}
						err, panicked = fixture.ErrFault, true
					}
				}()
				return writeWide(fsys, path)
			}()
			fsys.End()
			if !fsys.Hit() {
				if err != nil || at < 10 {
					t.Errorf("table of %d calls = %v, want none to fail, and 10 or more", at-1, err)
				}
				break
			}
			if !errors.Is(err, fixture.ErrFault) || panicked != (errno == 0) {
				t.Errorf("%v: table = %v, a panic %t, want the fault", fsys.Fault, err, panicked)
			}
			if left := fixture.FilesOf(t, filepath.Dir(path)); errno != 0 && len(left) > 0 {
				t.Errorf("%v: %v are left", fsys.Fault, left)
			}
		}
	}
}
