package backup_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/table/tabletest"
	"kvsh/engine/history"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/local"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// saveHistory saves a snapshot with history and verifies it. It calls meanwhile before the first byte is written.
func saveHistory(t *testing.T, db *local.DB, meanwhile func()) backup.Info {
	t.Helper()
	var file bytes.Buffer
	_, err := db.WriteSnapshotWithHistory(t.Context(), func(backup.Info) (io.Writer, error) {
		meanwhile()
		return &file, nil
	})
	must(t, err)
	path := filepath.Join(t.TempDir(), "history.kvs")
	must(t, os.WriteFile(path, file.Bytes(), 0o600))
	info, err := backup.Verify(t.Context(), nil, path)
	must(t, err)
	return info
}

// dumpHistory returns the gaps, the erasures, and every kept transaction and state as text.
func dumpHistory(t *testing.T, db *local.DB) string {
	t.Helper()
	var b strings.Builder
	var first, newest engine.Rev
	gaps, err := db.Gaps(t.Context())
	must(t, err)
	for _, gap := range gaps {
		fmt.Fprintf(&b, "%#v\n", gap)
	}
	must(t, db.View(t.Context(), func(tx engine.Tx) (err error) {
		erasures, err := history.Erasures(tx)
		must(t, err)
		first, err = tx.(history.Tx).Earliest()
		newest = tx.Rev()
		fmt.Fprintln(&b, "erasures", slices.DeleteFunc(erasures, func(e engine.Erasure) bool { return e.End <= first }))
		return err
	}))
	b.WriteString(fixture.DumpState(t, db, first))
	if first == newest {
		return b.String()
	}
	for c, err := range db.Watch(t.Context(), first) {
		must(t, err)
		fmt.Fprintf(&b, "commit %d at %d by %q: %q\n", c.Rev, c.Stamp, c.Author, c.Message)
		for w, err := range c.Writes {
			must(t, err)
			if w.Family == history.SyncFamily && w.Key == history.NotedKey {
				continue // a repair may add it at the revision of a load, among whose writes it then appears after any merge
			}
			fmt.Fprintf(&b, "write %q %q %q %t\n", w.Family, w.Key, w.Value, w.Delete)
		}
		b.WriteString(fixture.DumpState(t, db, c.Rev))
		if c.Rev == newest {
			break
		}
	}
	return b.String()
}

// goldenHistory was written by release 1.1.0, and every later release must restore it. It has a family, an expiry, a delete and an
// erasure. The file with the same name and .txt has its contents.
const goldenHistory = "testdata/history-v1.kvs"

func TestGoldenHistory(t *testing.T) {
	o := local.Options{Now: fixture.NewClock().Now, Author: "golden"}
	if os.Getenv("KVSH_GOLDEN") != "" {
		makeGoldenHistory(t, o)
	}
	target := filepath.Join(fixture.Dir(t), "restored.kv")
	_, err := backup.Restore(t.Context(), goldenHistory, target, optionsOf(o))
	must(t, err)
	if got, want := dumpHistory(t, localtest.Open(t, target, o)), string(readFile(t, goldenHistory+".txt")); got != want {
		t.Errorf("the restored database has another history:\n%s", diffLines(got, want))
	}
}

func makeGoldenHistory(t *testing.T, o local.Options) {
	ctx, path := engine.WithMessage(t.Context(), "why"), filepath.Join(t.TempDir(), "golden.kv")
	db := localtest.Open(t, path, o)
	for _, w := range []engine.Write{
		{Key: "token", Value: []byte("erased")},
		{Key: "token", Value: []byte("kept")},
		{Key: "color", Value: []byte("red")},
		{Family: "cache", Key: "page", Value: []byte("old"), Expires: o.Now().Add(time.Hour)},
		{Family: "cache", Key: "page", Value: []byte("new")},
		{Key: "color", Delete: true},
	} {
		must(t, db.Update(ctx, func(tx engine.Tx) error { return w.Apply(tx.In(w.Family)) }))
	}
	must(t, local.ForgetEarlier(ctx, path, "", []string{"token"}, func() (engine.Rev, error) { return 6, nil }, o))
	db = localtest.Open(t, path, o)
	must(t, os.WriteFile(goldenHistory, readFile(t, saveHistory(t, db, func() {}).Path), 0o644))
	must(t, os.WriteFile(goldenHistory+".txt", []byte(dumpHistory(t, db)), 0o644))
}

func readFile(t testing.TB, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	must(t, err)
	return b
}

// verifyAndRestore tries both on the content of a file. hasTarget reports whether the restore has created its directory.
func verifyAndRestore(t *testing.T, file []byte) (hasTarget bool, verifyErr, restoreErr error) {
	fsys := vfs.NewMemory()
	must(t, vfs.WriteNew(fsys, "history.kvs", file))
	_, verifyErr = snapshotfile.VerifyFrom(t.Context(), io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))), "history.kvs")
	_, restoreErr = backup.Restore(t.Context(), "history.kvs", "restored.kv", backup.Options{FS: fsys, Boot: vfs.BootID{1}})
	_, err := fsys.Stat("restored.kv")
	return err == nil, verifyErr, restoreErr
}

func TestHistoryFlipsAndCutsRestoreNothing(t *testing.T) {
	whole := readFile(t, goldenHistory)
	for i := range whole {
		flipped := bytes.Clone(whole)
		flipped[i] ^= 1 << (i % 8)
		for how, file := range map[string][]byte{"flipped": flipped, "cut": whole[:max(i, 1)]} {
			hasTarget, verifyErr, restoreErr := verifyAndRestore(t, file)
			if hasTarget || !errors.Is(verifyErr, engine.ErrDamaged) || !errors.Is(restoreErr, engine.ErrDamaged) {
				t.Fatalf("%s at byte %d: Verify = %v, Restore = %v, target exists: %t, want damage and no target", how, i, verifyErr, restoreErr, hasTarget)
			}
		}
	}
}

// framesOf returns the frames of records that set one key at the given revisions.
func framesOf(revs ...engine.Rev) (frames []byte) {
	var encoded []byte
	var sum uint32
	for _, rev := range revs {
		encoded, sum = log.AppendRecord(nil, &log.Record{Rev: rev, Prev: sum}, []log.Operation{{Op: log.OpSet, Key: []byte("k")}})
		frames = log.AppendFrame(frames, encoded)
	}
	return frames
}

// withSections returns a snapshot of revision 3 whose sections have any content, and the right checksums.
func withSections(t *testing.T, sections ...[]byte) []byte {
	var file bytes.Buffer
	o := table.Options{Kind: table.KindSnapshot, SnapshotRev: 3, History: table.History{From: 1}}
	_, err := snapshotfile.WriteStream(o, func(backup.Info) (io.Writer, error) { return &file, nil }, func(w *table.Writer) error {
		for i, content := range sections {
			must(t, w.AddSection(table.Section(i), func(out io.Writer) error {
				_, err := out.Write(content)
				return err
			}))
		}
		return nil
	})
	must(t, err)
	return file.Bytes()
}

func TestHistoryMustBeWellFormed(t *testing.T) {
	records, versions := framesOf(1, 2, 3), framesOf(3, 2, 1)
	for _, c := range []struct {
		name              string
		records, versions []byte
		want              error
	}{
		{"intact", records, versions, nil},
		{"short log", framesOf(1, 2), versions, engine.ErrDamaged},
		{"long log", framesOf(1, 2, 3, 4), versions, engine.ErrDamaged},
		{"missing record", framesOf(1, 3), versions, engine.ErrDamaged},
		{"broken chain", append(framesOf(1, 2), framesOf(3)...), versions, engine.ErrDamaged},
		{"unsorted versions", records, records, engine.ErrDamaged},
		{"version after the state", records, framesOf(4), engine.ErrDamaged},
		{"cut version", records, versions[:len(versions)-1], engine.ErrDamaged},
		{"only a length", records, versions[:1], engine.ErrDamaged},
	} {
		_, verifyErr, restoreErr := verifyAndRestore(t, withSections(t, c.records, c.versions))
		if !errors.Is(verifyErr, c.want) || !errors.Is(restoreErr, c.want) {
			t.Errorf("%s: Verify = %v, Restore = %v, want %v", c.name, verifyErr, restoreErr, c.want)
		}
	}
}

// Whatever a file with correct checksums contains, Verify and Restore agree on it, and never panic. patch changes the properties.
func FuzzHistory(f *testing.F) {
	f.Add(framesOf(1, 2, 3), framesOf(3, 2, 1), []byte{})
	f.Add(framesOf(1, 2, 3), framesOf(2), bytes.Repeat([]byte{0x80}, 24))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0x7f, 0, 0, 0, 0, 0}, []byte{}, []byte{})
	f.Fuzz(func(t *testing.T, records, versions, patch []byte) {
		file := withSections(t, withRecordSums(records), withRecordSums(versions))
		const afterNumbers, historyNumbers = 8 + 64, 48 // bytes: the lengths of two keys and the footer; the numbers before them
		for i, b := range patch[:min(len(patch), historyNumbers)] {
			file[len(file)-afterNumbers-1-i] ^= b
		}
		tabletest.Forge(file)
		_, verifyErr, restoreErr := verifyAndRestore(t, file)
		isExpected := verifyErr == nil || errors.Is(verifyErr, engine.ErrDamaged) || errors.Is(verifyErr, engine.ErrNewer)
		if !isExpected || (verifyErr == nil) != (restoreErr == nil) {
			t.Errorf("Verify = %v, Restore = %v, want both to succeed or to report damage", verifyErr, restoreErr)
		}
	})
}

// withRecordSums returns frames with the checksum of each record corrected, as far as the lengths make sense.
func withRecordSums(frames []byte) []byte {
	frames = bytes.Clone(frames)
	for rest := frames; ; {
		length, n := binary.Uvarint(rest)
		if length < 4 || length > uint64(len(rest)-n) {
			return frames
		}
		record := rest[n:][:length]
		binary.LittleEndian.PutUint32(record[length-4:], crc32.ChecksumIEEE(record[:length-4]))
		rest = rest[n:][length:]
	}
}

// A container without a volume restores at every start, and may never live long enough to flush.
func TestRetentionGoesOnAcrossRestores(t *testing.T) {
	clock := fixture.NewClock()
	o := local.Options{Now: clock.Now}
	db := localtest.Open(t, filepath.Join(fixture.Dir(t), "first.kv"), o)
	for range 10 {
		must(t, fixture.Set(t.Context(), db, "k"))
		saved, target := saveHistory(t, db, func() {}), filepath.Join(fixture.Dir(t), "next.kv")
		clock.Ms += 48 * time.Hour.Milliseconds()
		_, err := backup.Restore(t.Context(), saved.Path, target, optionsOf(o))
		must(t, err)
		db = localtest.Open(t, target, o)
	}
	first, stamp, err := db.Beginning(t.Context())
	if age := clock.Now().Sub(stamp.Time()); err != nil || age < 9*day || age > 15*day {
		t.Errorf("Beginning() = %d, %v, of %v ago, want a revision from 10 to 14 days ago", first, err, age)
	}
	for v, err := range db.StoredVersions(t.Context(), "", "k") {
		if err != nil || v.Rev < first {
			t.Errorf("the database stores revision %d, %v, want nothing before %d", v.Rev, err, first)
		}
	}
}

// A watchedReader counts the bytes that it delivers, and notices a call from a goroutine that is not a test's own.
type watchedReader struct {
	io.ReaderAt
	bytes      atomic.Int64
	wasForeign atomic.Bool
}

func (r *watchedReader) ReadAt(p []byte, offset int64) (int, error) {
	r.bytes.Add(int64(len(p)))
	if !bytes.Contains(debug.Stack(), []byte("testing.tRunner")) {
		r.wasForeign.Store(true)
	}
	return r.ReaderAt.ReadAt(p, offset)
}

// The reader of an encrypted snapshot is not safe for concurrent use, and a second pass would decrypt the file again.
func TestVerifyFromReadsOnceInOneGoroutine(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
	db := localtest.Open(t, filepath.Join(fixture.Dir(t), "orders.kv"), local.Options{})
	r := search.Rand(t)
	_, err := db.Load(t.Context(), func(yield func(engine.Write, error) bool) {
		for range 20_000 {
			if !yield(engine.Write{Key: fmt.Sprint(r.Uint64()), Value: fmt.Append(nil, r.Uint64(), r.Uint64())}, nil) {
				return
			}
		}
	}, engine.Replace)
	must(t, err)
	file := readFile(t, saveHistory(t, db, func() {}).Path)
	size := int64(len(file))
	watched := &watchedReader{ReaderAt: bytes.NewReader(file)}
	_, err = snapshotfile.VerifyFrom(t.Context(), io.NewSectionReader(watched, 0, size), "history.kvs")
	must(t, err)
	if got := watched.bytes.Load(); got < size || got > size+size/10 {
		t.Errorf("VerifyFrom reads %d bytes, want little more than the %d of the file", got, size)
	}
	if watched.wasForeign.Load() {
		t.Error("VerifyFrom reads in another goroutine than its caller's")
	}
}
