package repair_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine/disk/log"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
)

// An unreadableFS is a disk that cannot read the file with a certain name.
type unreadableFS struct {
	vfs.FS
	name string
}

func (u unreadableFS) Open(name string) (vfs.File, error) { return u.OpenFile(name, os.O_RDONLY, 0) }

func (u unreadableFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := u.FS.OpenFile(name, flag, perm)
	if err == nil && filepath.Base(name) == u.name {
		f = unreadableFile{f}
	}
	return f, err
}

type unreadableFile struct{ vfs.File }

func (unreadableFile) ReadAt([]byte, int64) (int, error) { return 0, vfs.ErrUnreadable }

// After a restart, MARK may be behind the log. So a bad sector after MARK may hide an acknowledged commit.
func TestBadSectorAfterMarkIsLoss(t *testing.T) {
	w := newWorld(t)
	w.write("a")
	w.compact(time.Hour)
	mark, _ := log.DecodeMark(w.load(w.path, log.MarkFile))
	w.write("b")
	mark.Boot[0]++
	encoded := mark.Encode()
	w.store(w.path, log.MarkFile, encoded[:])
	plan, err := repair.PlanFor(t.Context(), unreadableFS{vfs.OS, log.SegmentName(2)}, w.path, repair.Options{})
	if err != nil || plan.Transactions != 1 {
		t.Errorf("PlanFor = %+v, %v, want 1 lost transaction", plan, err)
	}
}

// The segments of a newer database remain if an older copy is put over it. Their records are a loss
// even if MARK is exact, because it may be a part of the older copy.
func TestLeftoversAreLoss(t *testing.T) {
	for _, hasRestarted := range []bool{false, true} {
		w := newWorld(t)
		w.write("a")
		older := w.copyOf(w.path)
		w.write("b")
		w.compact(time.Hour)
		w.write("c")
		w.write("d")
		leftover := filepath.Join(log.Dir, log.SegmentName(3))
		w.store(older, leftover, w.load(w.path, leftover))
		mark, _ := log.DecodeMark(w.load(older, log.MarkFile))
		if mark.Boot == (vfs.BootID{}) {
			t.Skip("MARK is never exact on this system")
		}
		if hasRestarted {
			mark.Boot[0]++
			encoded := mark.Encode()
			w.store(older, log.MarkFile, encoded[:])
		}

		plan, err := repair.To(t.Context(), older, w.newPath("repaired"), repair.Options{})
		if err != nil || plan.Transactions != 2 || plan.Rev != 1 {
			t.Errorf("restarted %t: To = %+v, %v, want revision 1 and 2 lost transactions", hasRestarted, plan, err)
		}
	}
}
