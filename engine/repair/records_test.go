package repair_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
)

func recordsTest(t *testing.T, dir string, from, to engine.Rev) (all []*repair.Record) {
	t.Helper()
	err := view.Backward(t.Context(), vfs.At(vfs.OS, dir), from, to, nil, func(r *view.Transaction) error {
		all = append(all, (*repair.Record)(r.Clone()))
		return nil
	})
	if err != nil {
		t.Fatalf("Backward(%d, %d) = %v", from, to, err)
	}
	return all
}

// view.Backward yields every transaction once, the newest first, with the same content as Watch.
// It does not need MARK and MANIFEST.
func TestRecords(t *testing.T) {
	dir, o := localtest.RichDir(t)
	all := recordsTest(t, dir, 0, 0)
	last := all[len(all)-1].Rev
	at := len(all)
	for c, err := range localtest.Open(t, dir, o).Watch(t.Context(), last-1) {
		if err != nil {
			t.Fatal(err)
		}
		at--
		r := all[at]
		events, imported := []engine.Write(nil), int64(0)
		for e, err := range c.Writes {
			if err != nil {
				t.Fatal(err)
			}
			if events = append(events, e); r.Imported > 0 {
				events, imported = nil, imported+1
			}
		}
		if r.Rev != c.Rev || r.Stamp != c.Stamp || r.Author != c.Author || r.Bad != "" || r.Imported != imported || !reflect.DeepEqual(r.Writes, events) {
			t.Errorf("record %+v, want %+v with %+v and %d imported", r, c, events, imported)
		}
		if at == 0 {
			break
		}
	}
	if all[0].Rev != 162 || last > 100 {
		t.Errorf("Backward = revisions %d to %d, want 162 as the newest", all[0].Rev, last)
	}
	if got := recordsTest(t, dir, 120, 130); len(got) != 11 || got[0].Rev != 130 || got[10].Rev != 120 {
		t.Errorf("Backward(120, 130) = %d records, want 130 to 120", len(got))
	}
	for _, name := range []string{log.MarkFile, manifest.File, manifest.CopyFile} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	before := fixture.TreeOf(t, dir)
	if got := recordsTest(t, dir, 0, 0); !reflect.DeepEqual(got, all) {
		t.Errorf("%d records without the other files, want the same %d", len(got), len(all))
	}
	if after := fixture.TreeOf(t, dir); after != before {
		t.Errorf("reading the log changed the directory from\n%s\nto\n%s", before, after)
	}
}

// If a segment is missing, view.Backward reports a gap and reads the others.
func TestRecordsGap(t *testing.T) {
	dir, _ := localtest.RichDir(t)
	places, _, err := log.List(vfs.At(vfs.OS, dir))
	if err != nil {
		t.Fatal(err)
	}
	i := len(places) / 2
	gone := places[i]
	if err := os.Remove(filepath.Join(dir, gone.File())); err != nil {
		t.Fatal(err)
	}
	bad := 0
	for _, r := range recordsTest(t, dir, 0, 0) {
		if r.Bad != "" {
			if bad++; r.Rev != gone.First || r.File != places[i-1].File() {
				t.Errorf("bad place %+v, want revision %d at the end of %s", r, gone.First, places[i-1].File())
			}
		} else if r.Rev >= gone.First && r.Rev < gone.Next {
			t.Errorf("revision %d of the segment that is gone is read", r.Rev)
		}
	}
	if bad != 1 {
		t.Errorf("%d bad places, want 1", bad)
	}
}

// If old segments are deleted while the log is read, view.Backward ends there without an error.
func TestRecordsWhileHistoryIsForgotten(t *testing.T) {
	dir, _ := localtest.RichDir(t)
	last := engine.Rev(0)
	err := view.Backward(t.Context(), vfs.At(vfs.OS, dir), 0, 0, nil, func(r *view.Transaction) error {
		if last = r.Rev; last == 162 {
			return os.RemoveAll(filepath.Join(dir, log.HistoryDir))
		}
		return nil
	})
	if err != nil || last <= 1 {
		t.Errorf("Backward = %v, last revision %d, want no error, and an end where the segments end", err, last)
	}
}

// A movingFS calls move once, after the first list of log/.
type movingFS struct {
	vfs.FS
	move func()
}

func (f *movingFS) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := f.FS.ReadDir(name)
	if filepath.Base(name) == log.Dir && f.move != nil {
		f.move()
		f.move = nil
	}
	return entries, err
}

// If a segment is moved to history/ while the folders are listed, it is found once, and a check
// reports no fault.
func TestListLogWhileSegmentsMove(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	db := localtest.Open(t, dir, localtest.WithSizes(local.Options{}, testhook.Sizes{Segment: 300, Flush: 1 << 30, MergeStep: 1 << 20, Load: 1 << 20, Small: 1 << 10, Keep: 1 << 30}))
	for i := range 40 {
		fixture.Update(t, db, fixture.SetKey(fmt.Sprint(i)))
	}
	moving := &movingFS{FS: vfs.OS, move: func() {
		if err := testhook.InternalsOf(db).Maintain(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
	}}
	places, _, err := log.List(vfs.At(moving, dir))
	if err != nil {
		t.Fatal(err)
	}
	if moving.move != nil || len(places) < 3 {
		t.Fatalf("listLog = %d places, want several, listed while they moved", len(places))
	}
	for i, p := range places {
		if i > 0 && p.First <= places[i-1].First {
			t.Errorf("listLog names the segment %d twice, in %s and %s", p.First, places[i-1].Folder, p.Folder)
		}
		if _, err := os.Stat(filepath.Join(dir, p.File())); err != nil {
			t.Errorf("listLog names %s: %v", p.File(), err)
		}
	}
}
