package repair_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

func checkTest(t *testing.T, path string, deep bool) repair.Report {
	t.Helper()
	rep, err := repair.Check(t.Context(), nil, path, deep)
	if err != nil {
		t.Fatalf("Check(%s) = %v", path, err)
	}
	return rep
}

// A check of an intact database reports no fault, counts all versions, and changes no file.
func TestCheckClean(t *testing.T) {
	dir, _ := localtest.RichDir(t)
	before := fixture.TreeOf(t, dir)
	rep := checkTest(t, dir, true)
	if rep.Verdict != repair.VerdictClean || len(rep.Faults) != 0 || rep.Err() != nil {
		t.Errorf("Check = %+v, want clean", rep)
	}
	if rep.Rev != 162 || rep.Tables == 0 || rep.Entries == 0 || rep.Records == 0 || rep.Probes < 162 {
		t.Errorf("Check = %+v, want revision 162 and everything read", rep)
	}
	if len(rep.Remarks) != 1 || !strings.Contains(rep.Remarks[0], manifest.QuarantineDir) {
		t.Errorf("remarks %q, want one on quarantine/", rep.Remarks)
	}
	if after := fixture.TreeOf(t, dir); after != before {
		t.Errorf("Check changed the directory from\n%s\nto\n%s", before, after)
	}
}

// An incomplete record at the end of the log is not damage. The check says what the next write will
// do with it, and changes no file.
func TestCheckTorn(t *testing.T) {
	dir, o := localtest.RichDir(t)
	firsts, _, err := log.ListSegments(vfs.OS, filepath.Join(dir, log.Dir))
	if err != nil {
		t.Fatal(err)
	}
	name := log.Dir + "/" + log.SegmentName(firsts[len(firsts)-1])
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	info, _ := f.Stat()
	_, _ = f.WriteString("\x70kv\x01 unfinished")
	f.Close()
	before := fixture.TreeOf(t, dir)
	rep := checkTest(t, dir, true)
	if rep.Verdict != repair.VerdictTorn || rep.Next == "" || rep.Rev != 162 || rep.Err() != nil {
		t.Errorf("Check = %+v, want torn after revision 162", rep)
	}
	if len(rep.Faults) != 1 || rep.Faults[0].File != name || rep.Faults[0].Offset != info.Size() ||
		rep.Faults[0].Rev != 163 || rep.Faults[0].Acknowledged != repair.AcknowledgedNo {
		t.Errorf("faults %+v, want %s at byte %d, revision 163, not acknowledged", rep.Faults, name, info.Size())
	}
	if after := fixture.TreeOf(t, dir); after != before {
		t.Errorf("Check changed the directory from\n%s\nto\n%s", before, after)
	}
	db := localtest.Open(t, dir, o)
	fixture.Update(t, db, fixture.SetKey("after"))
	if rep := checkTest(t, dir, true); rep.Verdict != repair.VerdictClean || rep.Rev != 163 {
		t.Errorf("Check after the next write = %+v, want clean", rep)
	}
}

// If a bit of a record in log/ or history/ is wrong, the check reports the file, the offset, the
// revision and the keys of the record. It still reads all other records.
func TestCheckNamesDamagedRecords(t *testing.T) {
	dir, _ := localtest.RichDir(t)
	all := recordsTest(t, dir, 0, 0)
	for i, r := range all {
		if r.Bad != "" {
			t.Fatalf("record %+v of an intact log is bad", r)
		}
		// Damage the last byte of the operations, not the lengths around the record.
		offset := r.Offset + r.Length - 4 - 1
		path := filepath.Join(dir, filepath.FromSlash(r.File))
		bit := i % 8
		fixture.Flip(t, path, offset, bit)
		rep := checkTest(t, dir, false)
		var found *repair.Fault
		for j := range rep.Faults {
			if f := &rep.Faults[j]; f.File == r.File && f.Offset == r.Offset && f.Rev == r.Rev {
				found = f
			}
		}
		if rep.Verdict != repair.VerdictDamaged || found == nil || !errors.Is(rep.Err(), engine.ErrDamaged) {
			t.Fatalf("flipped bit %d of byte %d of %s: faults %+v, verdict %s, want one at byte %d, revision %d", bit, offset, r.File, rep.Faults, rep.Verdict, r.Offset, r.Rev)
		}
		if found.Acknowledged != repair.AcknowledgedYes || len(rep.Faults) != 1 {
			t.Errorf("revision %d: faults %+v, want one that was acknowledged", r.Rev, rep.Faults)
		}
		if len(r.Writes) > 1 && (len(found.Keys) == 0 || found.Keys[0] != r.Writes[0].Key) {
			t.Errorf("revision %d: keys %q, want %q first", r.Rev, found.Keys, r.Writes[0].Key)
		}
		got := recordsTest(t, dir, 0, 0)
		if len(got) != len(all) || got[i].Bad == "" || got[i].Rev != r.Rev || got[i].Length != r.Length {
			t.Errorf("with revision %d damaged %d records are read, and there %.200v", r.Rev, len(got), got[min(i, len(got)-1)])
		}
		fixture.Flip(t, path, offset, bit)
	}
	if len(all) < 100 {
		t.Errorf("%d records were damaged, want more", len(all))
	}
}

// The check finds every wrong bit in every file, except in quarantine/ and repair.log. It never
// fails because of the damage.
func TestCheckFindsFlippedBits(t *testing.T) {
	dir, _ := localtest.RichDir(t)
	names := slices.DeleteFunc(fixture.FilesOf(t, dir), func(name string) bool {
		return strings.HasPrefix(name, manifest.QuarantineDir) || name == manifest.RepairLog
	})
	search.Rounds(t, 100, func(t *testing.T, r *rand.Rand) {
		name := names[r.IntN(len(names))]
		path := filepath.Join(dir, name)
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if len(data) == 0 {
			return
		}
		// Most bytes of a small table follow its footer, so pick those only a quarter of the time.
		// The parity in MARK is optional, and no check reports it.
		footerEnd, size := int64(dataSize(data)), int64(len(data))
		if name == log.MarkFile {
			size = log.MarkSize
		} else if r.IntN(4) > 0 {
			size = footerEnd
		}
		offset, bit := r.Int64N(size), r.IntN(8)
		fixture.Flip(t, path, offset, bit)
		defer fixture.Flip(t, path, offset, bit)
		rep, err := repair.Check(t.Context(), nil, dir, false)
		switch {
		case writtenAgain(name) && rep.Verdict == repair.VerdictTorn && rep.Next != "":
		case err != nil && !errors.Is(err, engine.ErrNewer):
			t.Errorf("bit %d of byte %d of %s flipped: %v", bit, offset, name, err)
		case err == nil && offset >= footerEnd:
			if rep.Verdict != repair.VerdictClean || !slices.Contains(rep.DamagedParity, name) {
				t.Errorf("bit %d of byte %d of %s flipped: %+v, want only damaged parity", bit, offset, name, rep)
			}
		case err == nil && strings.HasPrefix(name, table.Dir) && !rep.Mendable:
			t.Errorf("bit %d of byte %d of %s flipped: not mendable: %+v", bit, offset, name, rep.Faults)
		case err == nil && rep.Verdict != repair.VerdictDamaged:
			t.Errorf("bit %d of byte %d of %s flipped: verdict %s, %+v", bit, offset, name, rep.Verdict, rep.Faults)
		case err == nil && !hasFault(rep, name):
			t.Errorf("bit %d of byte %d of %s flipped: no fault names it: %+v", bit, offset, name, rep.Faults)
		}
	})
	if rep := checkTest(t, dir, false); rep.Verdict != repair.VerdictClean {
		t.Errorf("with every bit in place again: %+v, want clean", rep)
	}
}

// writtenAgain reports whether the next writer repairs a damaged file, because other files have the
// same content.
func writtenAgain(name string) bool {
	return name == log.MarkFile || name == manifest.File || name == manifest.CopyFile
}

func hasFault(rep repair.Report, name string) bool {
	for _, f := range rep.Faults {
		if f.File == name {
			return true
		}
	}
	return false
}

// A missing file of the database is damage. An unknown file is only a remark.
func TestCheckMissingAndForeign(t *testing.T) {
	src, _ := localtest.RichDir(t)
	for _, name := range fixture.FilesOf(t, src) {
		if strings.HasPrefix(name, manifest.QuarantineDir) || name == manifest.RepairLog {
			continue
		}
		dir := filepath.Join(t.TempDir(), "x.kv")
		fixture.CopyTree(t, dir, src)
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
		want := repair.VerdictDamaged
		if writtenAgain(name) {
			want = repair.VerdictTorn
		}
		if rep := checkTest(t, dir, false); rep.Verdict != want || len(rep.Faults) == 0 {
			t.Errorf("without %s: verdict %s, %+v, want %s", name, rep.Verdict, rep.Faults, want)
		}
	}
	for _, name := range []string{"notes.txt", "log/x", "history/y", "tables/0000000000000001.kvt", "tables/z.tmp"} {
		if err := os.WriteFile(filepath.Join(src, name), []byte("?"), 0o600); err != nil {
			t.Fatal(err)
		}
		rep := checkTest(t, src, true)
		if rep.Verdict != repair.VerdictClean || !strings.Contains(strings.Join(rep.Remarks, "\n"), name) {
			t.Errorf("with %s: verdict %s, remarks %q, want a remark on it", name, rep.Verdict, rep.Remarks)
		}
	}
}

// A check of a snapshot counts what is in it, and reports damage.
func TestCheckSnapshot(t *testing.T) {
	dir, o := localtest.RichDir(t)
	info := fixture.Snapshot(t, localtest.Open(t, dir, o))
	rep := checkTest(t, info.Path, true)
	if rep.Verdict != repair.VerdictClean || !rep.Snapshot || rep.Entries != info.Keys || rep.Probes != info.Keys || rep.Bytes != info.Size {
		t.Errorf("Check = %+v, want clean with %d entries", rep, info.Keys)
	}
	fixture.Flip(t, info.Path, 100, 3)
	rep = checkTest(t, info.Path, true)
	if rep.Verdict != repair.VerdictDamaged || len(rep.Faults) == 0 || rep.Faults[0].File != filepath.Base(info.Path) {
		t.Errorf("Check of a flipped bit = %+v, want damaged", rep)
	}
}

// The deep check finds an entry that is missing in a table, even if all checksums are correct.
func TestCheckDeepFindsLostEntry(t *testing.T) {
	dir, _ := localtest.RichDir(t)
	man, err := manifest.Read(vfs.At(vfs.OS, dir))
	if err != nil {
		t.Fatal(err)
	}
	lost := man.Tables[len(man.Tables)-1]
	next := man.Clone()
	next.Tables = next.Tables[:len(next.Tables)-1]
	if err := manifest.Write(vfs.At(vfs.OS, dir), next); err != nil {
		t.Fatal(err)
	}
	if rep := checkTest(t, dir, false); rep.Verdict != repair.VerdictClean {
		t.Errorf("Check = %+v: a table that nothing names is no fault in itself", rep)
	}
	rep := checkTest(t, dir, true)
	if rep.Verdict != repair.VerdictDamaged || len(rep.Faults) == 0 {
		t.Errorf("deep Check without the table of %d entries = %+v, want damaged", lost.Ref.Entries, rep)
	}
}

// A check finds no fault in an intact database while others write, flush and merge.
func TestCheckWhileOthersWrite(t *testing.T) {
	testenv.Widen(t, repair.WriterWait)
	dir := filepath.Join(t.TempDir(), "busy.kv")
	db := localtest.Open(t, dir, localtest.WithSizes(local.Options{}, testhook.Sizes{Segment: 2000, Flush: 8000, MergeStep: 8000, Load: 1 << 20, Small: 1000, Keep: 20000}))
	for _, s := range [][2]string{{"fsync", "never"}, {"history.keep", "0"}} {
		if err := db.SetSetting(t.Context(), s[0], s[1]); err != nil {
			t.Fatal(err)
		}
	}
	fixture.Update(t, db, fixture.SetKey("first"))
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
			}
			err := engine.Set(t.Context(), db, fmt.Sprint(i%70), fmt.Appendf(nil, "%0100d", i))
			if err != nil {
				t.Errorf("Update = %v", err)
				return
			}
		}
	}()
	checked := 0
	for i := range 20 {
		rep, err := repair.Check(t.Context(), nil, dir, i%2 == 1)
		if err != nil && !errors.Is(err, engine.ErrUnavailable) {
			t.Errorf("Check = %v", err)
		}
		if err == nil {
			checked++
		}
		if err == nil && rep.Verdict != repair.VerdictClean {
			t.Errorf("Check = %+v, want clean", rep)
		}
	}
	close(stop)
	<-done
	if checked < 5 {
		t.Errorf("%d of 20 checks could be made, want more", checked)
	}
}

// A betweenManifests calls write after a reader has read MANIFEST and before it reads the copy, a given number of times.
type betweenManifests struct {
	vfs.FS
	times int
	write func()
}

func (f *betweenManifests) Open(name string) (vfs.File, error) {
	if filepath.Base(name) == manifest.CopyFile && f.times > 0 {
		f.times--
		f.write()
	}
	return f.FS.Open(name)
}

// A check may meet another write at each look, and find the lock free each time. That is no interrupted write.
func TestCheckMeetsOneWriteAfterAnother(t *testing.T) {
	testenv.Widen(t, repair.WriterWait)
	dir := filepath.Join(t.TempDir(), "a.kv")
	db := localtest.Open(t, dir, local.Options{})
	fixture.Update(t, db, fixture.SetKey("first"))
	f := &betweenManifests{FS: vfs.OS, times: 20}
	f.write = func() {
		if err := db.SetSetting(t.Context(), "history.keep", fmt.Sprintf("%dd", 10+f.times)); err != nil {
			t.Error(err)
		}
	}
	r, err := repair.Check(t.Context(), f, dir, false)
	if err != nil || r.Verdict != repair.VerdictClean || f.times != 0 {
		t.Errorf("Check = %v, %v, %v with %d writes left, want clean and none left", r.Verdict, r.Faults, err, f.times)
	}
}

// A beforeLook calls write before one of the calls that list log/.
type beforeLook struct {
	vfs.FS
	looks int
	write func()
}

func (f *beforeLook) ReadDir(name string) ([]os.DirEntry, error) {
	if filepath.Base(name) == log.Dir {
		if f.looks--; f.looks == 0 {
			f.write()
		}
	}
	return f.FS.ReadDir(name)
}

// A check finds no fault in an intact database if another process starts a new segment of the log
// between any two of its calls.
func TestCheckWhileSegmentsBegin(t *testing.T) {
	for looks := 1; looks < 20; looks++ {
		dir := filepath.Join(t.TempDir(), "a.kv")
		db := localtest.Open(t, dir, localtest.WithSizes(local.Options{}, testhook.Sizes{Segment: 1000, Flush: 1 << 20, MergeStep: 1 << 20, Load: 1 << 20}))
		write := func() {
			for _, key := range []string{"a", "b", "c"} {
				fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set(key, make([]byte, 600)) })
			}
		}
		write()
		f := &beforeLook{FS: vfs.OS, looks: looks, write: write}
		if r, err := repair.Check(t.Context(), f, dir, false); err != nil || r.Verdict != repair.VerdictClean {
			t.Errorf("Check with a write before look %d = %v, %v, %v, want clean", looks, r.Verdict, r.Faults, err)
		}
		if f.looks > 0 {
			return
		}
	}
}

// A check finds no fault if forget replaces the database at any point.
func TestCheckBesideForget(t *testing.T) {
	for looks := 1; ; looks++ {
		dir := filepath.Join(t.TempDir(), "a.kv")
		db := localtest.Open(t, dir, local.Options{})
		for _, key := range []string{"a", "b", "c"} {
			fixture.Update(t, db, fixture.SetKey(key))
		}
		forget := func() {
			if err := local.Forget(t.Context(), dir, "", []string{"b"}, local.Options{}); err != nil {
				t.Fatal(err)
			}
		}

		f := &beforeLook{FS: vfs.OS, looks: looks, write: forget}
		if r, err := repair.Check(t.Context(), f, dir, true); err != nil || r.Verdict != repair.VerdictClean {
			t.Errorf("Check with a forget before look %d = %v, %v, %v, want clean", looks, r.Verdict, r.Faults, err)
		}
		if f.looks > 0 {
			return
		}
	}
}
