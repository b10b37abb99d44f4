package local

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/bits"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/table/tabletest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// Each test of this file checks one guard. The other tests cannot notice that one of these guards
// is missing, because another guard finds the same errors.

// If two copies of a database were changed in different ways, their files are never mixed. With any
// mixture of their MARK, MANIFEST and segments, reads and writes use one of the two states, or
// return an error. A single file of the other copy never makes the database read as that copy.
func TestLawMixedCopies(t *testing.T) {
	for _, at := range []struct {
		parted  int // the first revision that differs
		flushed bool
	}{{5, false}, {5, true}, {16, false}, {16, true}} {
		base := fixture.Dir(t)
		clock := fixture.NewClock()
		o := Options{Now: clock.Now, Author: "w", sizes: lawSizes}
		o.sizes.segment, o.sizes.flush = 300, 1<<30
		dirs := [2]string{filepath.Join(base, "a"), filepath.Join(base, "b")}
		var imgs [2]fixture.Image
		var states [2]fixture.State
		var together fixture.Image
		for i, dir := range dirs {
			model := fixture.NewModel()
			commit := func(n, to int, value string) {
				db := mustOpen(t, dir, o)
				defer db.Close()
				for ; n < to; n++ {
					clock.Ms++
					writes := map[string]*fixture.Cell{fixture.UserKey(fmt.Sprint("k", n)): {Value: fmt.Sprint(value, n)}}
					fixture.MustUpdate(t, db, writes)
					model.Made(writes, db.opts.now())
				}
				if at.flushed && value != "" {
					if err := db.flush(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
			}
			commit(0, at.parted, "")
			if i == 0 {
				together = fixture.ReadImage(t, dir)
			}
			together.Write(t, dir) // copy the database, so that both have the same identity
			commit(at.parted, 17, string(rune('a'+i)))
			commit(17, 18, "") // records after the flush, in the same segment
			imgs[i], states[i] = fixture.ReadImage(t, dir), model.Newest()
		}
		mixedCopies(t, filepath.Join(base, "mixed"), imgs, states, o)
	}
}

func mixedCopies(t *testing.T, dir string, imgs [2]fixture.Image, states [2]fixture.State, o Options) {
	var parts []string // files that differ
	for _, name := range imgs[0].Files() {
		if b, ok := imgs[1][name]; ok && !bytes.Equal(b, imgs[0][name]) {
			parts = append(parts, name)
		}
	}
	read := [2]int{}
	for mix := range 1 << len(parts) {
		img := maps.Clone(imgs[0])
		maps.Copy(img, imgs[1]) // the image has the tables of both
		for i, name := range parts {
			img[name] = imgs[mix>>i&1][name]
		}
		for _, boot := range []bool{false, true} {
			if boot {
				img[log.MarkFile] = fixture.AsOtherBoot(t, img[log.MarkFile])
			}
			tag := fmt.Sprintf("mixture %b of %q, other boot %t", mix, parts, boot)
			img.Write(t, dir)
			db := mustOpen(t, dir, o)
			for _, write := range []bool{false, true} {
				want := states
				if write {
					if _, err := fixture.UpdateAll(db, map[string]*fixture.Cell{fixture.UserKey("next"): {Value: "n"}}); err != nil {
						if !fixture.IsHonest(err) {
							t.Errorf("%s: Update = %v", tag, err)
						}
						continue
					}
					for i := range want {
						want[i] = fixture.Merged(want[i], map[string]*fixture.Cell{fixture.UserKey("next"): {Value: "n"}})
					}
				}
				switch bits.OnesCount(uint(mix)) {
				case 0, 1:
					want[1] = want[0]
				case len(parts) - 1, len(parts):
					want[0] = want[1]
				}
				got, rev, err := fixture.Dump(db, engine.Newest)
				switch {
				case err != nil && !fixture.IsHonest(err):
					t.Errorf("%s: read: %v", tag, err)
				case err == nil && fixture.Differ(got, want[0]) != "" && fixture.Differ(got, want[1]) != "":
					t.Errorf("%s, after a write %t: read revision %d: %s, and %s", tag, write, rev, fixture.Differ(got, want[0]), fixture.Differ(got, want[1]))
				case err == nil:
					read[1]++
				default:
					read[0]++
				}
			}
			db.Close()
		}
	}
	t.Logf("%d mixtures of %d files: %d refused, %d read", 2<<len(parts), len(parts), read[0], read[1])
	if len(parts) < 2 || read[0] == 0 || read[1] == 0 {
		t.Errorf("%d files differ, %d refused, %d read: want some of each", len(parts), read[0], read[1])
	}
}

// If a complete record after a damaged place says that everything before it was durable, the place
// is damage, and writes return an error. That is so with fsync "always". With "never", a power
// failure can leave such a place, and the next writer removes it.
func TestLawDurableFlag(t *testing.T) {
	for _, mode := range []string{setting.Always, setting.Never} {
		dir := filepath.Join(fixture.Dir(t), "db")
		clock := fixture.NewClock()
		o := Options{Now: clock.Now, Author: "w", sizes: lawSizes}
		db := mustOpen(t, dir, o)
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k1"): {Value: "v"}})
		if err := db.SetSetting(t.Context(), setting.Fsync, mode); err != nil {
			t.Fatal(err)
		}
		mark := fixture.ReadImage(t, dir)[log.MarkFile] // an old MARK, as a power failure may leave it
		var ends []int
		for i := range 5 {
			clock.Ms++
			fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey(fmt.Sprint("k", i+2)): {Value: "v"}})
			ends = append(ends, len(fixture.ReadImage(t, dir)[log.Dir+"/"+log.SegmentName(1)]))
		}
		db.Close()
		img := fixture.ReadImage(t, dir)
		img[log.MarkFile] = fixture.AsOtherBoot(t, mark)
		name := log.Dir + "/" + log.SegmentName(1)
		img[name] = bytes.Clone(img[name])
		clear(img[name][ends[1] : ends[1]+20]) // damage the record of revision 4
		img.Write(t, dir)
		db = mustOpen(t, dir, o)
		rev, err := fixture.UpdateAll(db, map[string]*fixture.Cell{fixture.UserKey("next"): {Value: "n"}})
		if mode == setting.Always {
			if !fixture.IsHonest(err) {
				t.Errorf("fsync %s: Update after a damaged place = %v, want damaged", mode, err)
			}
		} else if err != nil || rev != 4 {
			t.Errorf("fsync %s: Update after a gap that a power failure left = revision %d, %v, want 4", mode, rev, err)
		}
		db.Close()
	}
}

// A MANIFEST of another database is never used, even if it lists no tables. If nothing says which
// of two manifests is foreign, calls return an error. Files in log/ that look like an unfinished
// truncation of the log library delete nothing.
func TestLawForeignFiles(t *testing.T) {
	base := fixture.Dir(t)
	o := Options{Now: fixture.NewClock().Now, sizes: lawSizes}
	o.sizes.flush = 1 << 30
	create := func(name string) fixture.Image {
		db := mustOpen(t, filepath.Join(base, name), o)
		defer db.Close()
		for range 4 {
			fixture.MustUpdate(t, db, set(0, 20, 60))
		}
		return fixture.ReadImage(t, filepath.Join(base, name))
	}
	img, foreign := create("a"), create("b")
	dir := filepath.Join(base, "c")
	update := func(d damage) error {
		d.img.Write(t, dir)
		db, err := Open(dir, o)
		if err == nil {
			defer db.Close()
			_, err = fixture.UpdateAll(db, map[string]*fixture.Cell{fixture.UserKey("next"): {Value: "n"}})
		}
		for name, b := range d.img {
			if after, ok := fixture.ReadImage(t, dir)[name]; !ok || (path.Dir(name) == log.Dir && !bytes.HasPrefix(after, b)) {
				t.Errorf("%s: Update = %v, and %s is gone or shorter", d.what, err, name)
			}
		}
		return err
	}
	var bad *engine.CorruptError
	for _, name := range []string{manifest.File, manifest.CopyFile} {
		d := damageOf(img, "a foreign "+name, name, foreign[name])
		if err := update(d); err != nil {
			t.Errorf("Update with %s = %v", d.what, err)
		}
		if got := fixture.ReadImage(t, dir)[name]; !bytes.Equal(got, img[name]) {
			t.Errorf("after an Update, %s is still %q", d.what, got)
		}
		d.img = maps.Clone(d.img)
		delete(d.img, log.MarkFile)
		if err := update(d); !errors.As(err, &bad) || bad.File != manifest.File {
			t.Errorf("Update with %s and without MARK = %v, want damaged", d.what, err)
		}
	}
	for _, name := range img.Files() {
		if path.Dir(name) != log.Dir {
			continue
		}
		for _, suffix := range []string{".START", ".END"} {
			if err := update(damageOf(img, name+suffix, name+suffix, img[name])); !errors.As(err, &bad) || bad.File != name+suffix {
				t.Errorf("Update with %s = %v, want damaged", name+suffix, err)
			}
		}
		// Files of editors and copies that people have made are not damage.
		for _, other := range []string{log.Dir + "/." + path.Base(name) + ".swp", name + "~", name + ".bak", name + ".TEMP", log.Dir + "/" + strings.Repeat("x", 20)} {
			with := damageOf(img, other, other, img[name])
			report, err := repair.Check(t.Context(), fixture.ImageFS{Img: with.img}, "db", true)
			if err != nil || report.Verdict != repair.VerdictClean || !slices.ContainsFunc(report.Remarks, func(s string) bool { return strings.HasPrefix(s, other+":") }) {
				t.Errorf("Check with %s = %s, remarks %q, %v, want it clean and the file named", other, report.Verdict, report.Remarks, err)
			}
			if err := update(with); err != nil {
				t.Errorf("Update with %s = %v", other, err)
			}
		}
	}
}

// A lyingAppender returns no error although it has written less than everything.
type lyingAppender struct {
	*faultAppender
	part *fixture.Part // how much it writes
}

func (a *lyingAppender) Append(first engine.Rev, records [][]byte) error {
	if *a.part == fixture.PartAll {
		return a.Appender.Append(first, records)
	}
	all := log.AppendFrame(nil, records[0])
	return a.short(all[:a.part.Of(len(all))])
}

// If the log library does not write a record and returns no error, the commit is not acknowledged.
func TestLawLyingLibrary(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "db")
	how := fixture.PartAll
	o := Options{sizes: lawSizes}
	o.openAppender = func(dir string, sync bool, segmentSize int64) (log.Appender, error) {
		a, err := log.OpenAppender(dir, sync, segmentSize)
		return &lyingAppender{&faultAppender{Appender: a, dir: dir}, &how}, err
	}
	db := mustOpen(t, dir, o)
	defer db.Close()
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "v"}})
	for how = fixture.PartNone; how < fixture.PartAll; how++ {
		if _, err := fixture.UpdateAll(db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "lost"}}); err == nil || errors.Is(err, engine.ErrUnknownOutcome) {
			t.Errorf("Update of which part %d was written = %v, want not committed", how, err)
		}
	}
	if got, rev, err := fixture.Dump(db, engine.Newest); err != nil || rev != 1 || got[fixture.UserKey("k")].Value != "v" {
		t.Errorf("read revision %d, %v, %v, want 1", rev, got, err)
	}
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "w"}})
}

// If the outcome of a write is unknown, this DB refuses further writes, even if the disk works
// again. Another process can write.
func TestLawPoison(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "db")
	fsys := &fixture.FaultFS{FS: vfs.OS}
	o := Options{Now: fixture.NewClock().Now, sizes: lawSizes, FS: fsys, openAppender: faultyAppenderOn(fsys)}
	db := mustOpen(t, dir, o)
	defer db.Close()
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "v"}})
	fsys.Fault = fixture.Fault{At: fsys.Changes + 1, Times: 2, Err: syscall.EIO, Part: fixture.PartAll} // the append fails, and so does its removal
	if _, err := fixture.UpdateAll(db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "w"}}); !errors.Is(err, engine.ErrUnknownOutcome) {
		t.Fatalf("Update = %v, want an unknown outcome", err)
	}
	if _, err := fixture.UpdateAll(db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "x"}}); errors.Is(err, engine.ErrUnknownOutcome) || !errors.Is(err, engine.ErrUnavailable) {
		t.Errorf("the next Update = %v, want that the process takes no more", err)
	}
	other := mustOpen(t, dir, Options{MustExist: true, sizes: lawSizes})
	defer other.Close()
	fixture.MustUpdate(t, other, map[string]*fixture.Cell{fixture.UserKey("l"): {Value: "y"}})
}

// If another process has left an incomplete record since the last commit of this DB, the next
// commit removes it first.
func TestLawTornBetween(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "db")
	db := mustOpen(t, dir, Options{sizes: lawSizes})
	defer db.Close()
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "v"}})
	f, err := os.OpenFile(filepath.Join(dir, log.Dir, log.SegmentName(1)), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteString("\x70kv\x01 torn")
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "w"}})
	if kept := fixture.ReadImage(t, dir).Quarantined(); len(kept) != 1 || string(kept[0]) != "\x70kv\x01 torn" {
		t.Errorf("quarantine holds %q, want the torn bytes", kept)
	}
	report, err := repair.Check(t.Context(), nil, dir, true)
	if err != nil || report.Verdict != repair.VerdictClean {
		t.Errorf("check = %v, %v, %v", report.Verdict, report.Faults, err)
	}
}

// A badDiskFS changes one byte that is written to a file.
type badDiskFS struct {
	vfs.FS
	suffix string
	at     int64
}

type badDiskFile struct {
	vfs.File
	s   badDiskFS
	off int64
}

func (s badDiskFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.FS.OpenFile(name, flag, perm)
	if err == nil && strings.HasSuffix(name, s.suffix) && flag&os.O_CREATE != 0 {
		return &badDiskFile{File: f, s: s}, nil
	}
	return f, err
}

func (f *badDiskFile) spoil(b []byte, offset int64) []byte {
	if i := f.s.at - offset; i >= 0 && i < int64(len(b)) {
		b = bytes.Clone(b)
		b[i] ^= 0x10
	}
	return b
}

func (f *badDiskFile) Write(b []byte) (int, error) {
	n, err := f.File.Write(f.spoil(b, f.off))
	f.off += int64(n)
	return n, err
}

func (f *badDiskFile) WriteAt(b []byte, offset int64) (int, error) {
	return f.File.WriteAt(f.spoil(b, offset), offset)
}

// If the disk does not return the bytes that were written, a backup never gets its name, and a
// restored database never gets a manifest.
func TestLawReadBack(t *testing.T) {
	base := fixture.Dir(t)
	db := mustOpen(t, filepath.Join(base, "db"), Options{sizes: lawSizes})
	defer db.Close()
	fixture.MustUpdate(t, db, set(0, 20, 50))
	good := filepath.Join(base, "good.kvs")
	if _, err := db.Snapshot(t.Context(), good); err != nil {
		t.Fatal(err)
	}
	saved, err := os.ReadFile(good)
	if err != nil {
		t.Fatal(err)
	}
	for at := int64(0); at < int64(tabletest.FooterEnd(saved)); at += 37 {
		bad := mustOpen(t, filepath.Join(base, "db"), Options{MustExist: true, FS: badDiskFS{vfs.OS, ".tmp", at}, sizes: lawSizes})
		path := filepath.Join(base, "bad.kvs")
		if _, err := bad.Snapshot(t.Context(), path); !fixture.IsHonest(err) {
			t.Errorf("Snapshot with byte %d spoilt = %v, want damaged", at, err)
		}
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("Snapshot with byte %d spoilt left %v", at, err)
		}
		bad.Close()
		target := filepath.Join(base, fmt.Sprint("restored", at))
		if _, err := backup.Restore(t.Context(), good, target, backup.Options{FS: badDiskFS{vfs.OS, ".tmp", at}}); !fixture.IsHonest(err) {
			t.Errorf("Restore with byte %d spoilt = %v, want damaged", at, err)
		}
		if manifest.Exists(vfs.At(vfs.OS, target)) {
			t.Errorf("Restore with byte %d spoilt left a database", at)
		}
	}
}

// An imported table that is not in MANIFEST yet is not deleted, because a record of the log lists
// it.
func TestLawImportIsNoOrphan(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "db")
	o := Options{sizes: lawSizes}
	o.sizes.smallLoad = 100
	db := mustOpen(t, dir, o)
	defer db.Close()
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "v"}})
	unlock, err := db.lockTables(t.Context(), 0) // prevent flushes, so that later records stay in the log
	if err != nil || unlock == nil {
		t.Fatalf("lockTables: %t, %v", unlock == nil, err)
	}
	defer unlock()
	res, err := db.Load(t.Context(), func(yield func(engine.Write, error) bool) {
		for i := range 30 {
			if !yield(engine.Write{Key: fmt.Sprintf("l%02d", i), Value: []byte("loaded")}, nil) {
				return
			}
		}
	}, engine.Replace)
	if err != nil || res.Added != 30 {
		t.Fatalf("Load = %+v, %v", res, err)
	}
	if err := db.SetSetting(t.Context(), setting.Keep, "1d"); err != nil { // this writes MANIFEST
		t.Fatal(err)
	}
	later := mustOpen(t, dir, o)
	defer later.Close()
	if got, _, err := fixture.Dump(later, engine.Newest); err != nil || len(got) != 31 {
		t.Errorf("%d keys are there, %v, want 31", len(got), err)
	}
}

// A merge keeps a delete if an older table is damaged, because that table may have the key.
func TestLawMergeBesideDamage(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "db")
	clock := fixture.NewClock()
	o := Options{Now: clock.Now, sizes: lawSizes}
	o.sizes.flush, o.sizes.minHistory, o.sizes.mergeStep = 2<<10, 0, 1<<20
	db := mustOpen(t, dir, o)
	defer func() { db.Close() }()
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k07"): {Value: "v"}})
	unlock, err := db.lockTables(t.Context(), 0) // so that only the test flushes and merges
	if err != nil || unlock == nil {
		t.Fatalf("lockTables: %t, %v", unlock == nil, err)
	}
	defer unlock()
	fixture.MustUpdate(t, db, set(0, 60, 400)) // this becomes a table of a higher tier
	if err := errors.Join(db.SetSetting(t.Context(), setting.Keep, "0s"), db.flush(t.Context())); err != nil {
		t.Fatal(err)
	}
	large := ""
	for name := range fixture.ReadImage(t, dir) {
		if strings.HasSuffix(name, table.Suffix) {
			large = name
		}
	}
	for i := range runsPerMerge {
		clock.Ms += 1000
		writes := map[string]*fixture.Cell{fixture.UserKey(fmt.Sprint("n", i)): {Value: "n"}}
		if i == 0 { // so that the history ends before the merge
			writes[fixture.UserKey("k07")] = nil
		}
		fixture.MustUpdate(t, db, writes)
		if err := db.flush(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	db.Close()
	img := fixture.ReadImage(t, dir)
	bad := maps.Clone(img)
	bad[large] = bytes.Clone(img[large])
	for i := tabletest.Parts(img[large])[0].Off; i < int64(len(bad[large]))/2; i++ {
		bad[large][i] ^= 0xff
	}
	bad.Write(t, dir)
	db = mustOpen(t, dir, o)
	if more, err := db.mergeOneStep(t.Context(), 1<<20); err != nil || !more {
		t.Fatalf("mergeSlice = %t, %v, want that small tables are merged", more, err)
	}
	after := fixture.ReadImage(t, dir)
	after[large] = img[large] // repaired
	db.Close()
	after.Write(t, dir)
	db = mustOpen(t, dir, o)
	got, _, err := fixture.Dump(db, engine.Newest)
	if _, there := got[fixture.UserKey("k07")]; err != nil || there || len(got) != 59+runsPerMerge {
		t.Errorf("%d keys, %v, the deleted one among them: %t, want %d without it", len(got), err, there, 59+runsPerMerge)
	}
}
