package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
)

// If an older copy of a database is copied over the newer one without removing that first, the
// database has the older state. Files that are left of the newer state are ignored.
func TestCopyPutBack(t *testing.T) {
	for _, c := range []struct {
		flush       int64
		replacesLog bool // so that only history/ has files of the newer state
	}{{1 << 20, false}, {2000, false}, {2000, true}} { // never flush, and flush often
		flush := c.flush
		o := Options{sizes: sizes{segment: 1000, flush: flush, mergeStep: 1 << 20, loadMemory: 1 << 20, minHistory: 1 << 20}}
		dir := fixture.Dir(t)
		path, saved := filepath.Join(dir, "a.kv"), filepath.Join(dir, "copy.kv")
		write := func(value string, n int) *DB {
			db := openTest(t, path, o)
			for i := range n {
				fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error {
					return tx.Set(fmt.Sprint(i%7), fmt.Appendf(nil, "%s%200d", value, i))
				})
			}
			return db
		}
		want := fixture.DumpState(t, write("old", 12), engine.Newest)
		if err := os.CopyFS(saved, os.DirFS(path)); err != nil {
			t.Fatal(err)
		}
		write("new", 40).Close()
		if c.replacesLog {
			if err := os.RemoveAll(filepath.Join(path, log.Dir)); err != nil {
				t.Fatal(err)
			}
		}
		copyOver(t, saved, path)
		if r, err := repair.Check(t.Context(), nil, path, true); err != nil || r.Verdict != repair.VerdictTorn || r.Rev != 12 {
			t.Errorf("flush %d: Check = %v at %d, %v, %v, want torn at 12", flush, r.Verdict, r.Rev, r.Faults, err)
		}
		db := openTest(t, path, o)
		if got := fixture.DumpState(t, db, engine.Newest); got != want {
			t.Errorf("flush %d: the copy reads as\n%s\nwant\n%s", flush, got, want)
		}
		fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("0", []byte("later")) })
		if r, err := repair.Check(t.Context(), nil, path, true); err != nil || r.Verdict != repair.VerdictClean || r.Rev != 13 {
			t.Errorf("flush %d: Check after a write = %v at %d, %v, %v, want clean at 13", flush, r.Verdict, r.Rev, r.Faults, err)
		}
		write("more", 30)
		if r, err := repair.Check(t.Context(), nil, path, true); err != nil || r.Verdict != repair.VerdictClean || r.Rev != 43 {
			t.Errorf("flush %d: Check after more writes = %v at %d, %v, %v, want clean at 43", flush, r.Verdict, r.Rev, r.Faults, err)
		}
	}
}

// If the newer state had trimmed its history and log/ is replaced as a whole, its only traces are later segments in history/.
// They are quarantined before the log reaches them, whether one process writes or many.
func TestCopyPutBackWithoutTraces(t *testing.T) {
	for _, writesPerOpen := range []int{1, 60} {
		o := Options{sizes: sizes{segment: 1000, flush: 2000, mergeStep: 1 << 20, loadMemory: 1 << 20, minHistory: 1 << 20}}
		dir := fixture.Dir(t)
		path, saved := filepath.Join(dir, "a.kv"), filepath.Join(dir, "copy.kv")
		write := func(valueSize, n int) {
			db := openTest(t, path, o)
			defer db.Close()
			for i := range n {
				fixture.Update(t, db, func(_ context.Context, tx engine.Tx) error { return tx.Set("k", fmt.Appendf(nil, "%*d", valueSize, i)) })
			}
		}
		write(200, 12)
		if err := os.CopyFS(saved, os.DirFS(path)); err != nil {
			t.Fatal(err)
		}
		write(200, 40)
		errs := []error{os.RemoveAll(filepath.Join(path, log.Dir))}
		for first := range engine.Rev(20) {
			errs = append(errs, os.RemoveAll(filepath.Join(path, log.HistoryDir, log.SegmentName(first))))
		}
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
		copyOver(t, saved, path)

		for range 60 / writesPerOpen {
			write(10, writesPerOpen) // so that the new segments get other names
		}
		if r, err := repair.Check(t.Context(), nil, path, true); err != nil || r.Verdict != repair.VerdictClean || r.Rev != 72 {
			t.Errorf("%d writes per Open: Check = %v at %d, %v, %v, want clean at 72", writesPerOpen, r.Verdict, r.Rev, r.Faults, err)
		}
	}
}

// copyOver copies the files of a database over those of another directory, as cp -r does. It
// removes nothing there.
func copyOver(t *testing.T, from, to string) {
	t.Helper()
	for _, name := range fixture.FilesOf(t, from) {
		content, err := os.ReadFile(filepath.Join(from, name))
		if err == nil {
			err = errors.Join(os.MkdirAll(filepath.Dir(filepath.Join(to, name)), 0o700), os.WriteFile(filepath.Join(to, name), content, 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// A copy that is made again and again into the same directory, as cp -r and rsync do, is the
// newest state each time, with all of its history.
func TestCopyAgain(t *testing.T) {
	for _, flush := range []int64{1 << 20, 2000, 600} { // without tables, and with more and more
		o := Options{sizes: sizes{segment: 1000, flush: flush, mergeStep: 1 << 20, loadMemory: 1 << 20, minHistory: 1 << 20}}
		dir := fixture.Dir(t)
		path, copied := filepath.Join(dir, "a.kv"), filepath.Join(dir, "copy.kv")
		db := openTest(t, path, o)
		versions := func(db *DB) (n int) {
			for _, err := range db.Versions(t.Context(), "", "k") {
				if err != nil {
					t.Fatalf("flush %d: history of the copy: %v", flush, err)
				}
				n++
			}
			return n
		}
		for i := range 30 {
			fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", fmt.Appendf(nil, "%200d", i)) })
			copyOver(t, path, copied)
			if r, err := repair.Check(t.Context(), nil, copied, true); err != nil || r.Verdict != repair.VerdictClean || r.Rev != engine.Rev(i+1) {
				t.Fatalf("flush %d: Check of copy %d = %v at %d, %v, %v, want clean", flush, i, r.Verdict, r.Rev, r.Faults, err)
			}
			if n := versions(openTest(t, copied, Options{ReadOnly: true})); n != i+1 {
				t.Fatalf("flush %d: copy %d has %d versions, want %d", flush, i, n, i+1)
			}
		}
		copy := openTest(t, copied, o)
		for range 20 { // the copy goes on by itself
			fixture.Update(t, copy, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", make([]byte, 200)) })
		}
		if n := versions(copy); n != 50 {
			t.Errorf("flush %d: the copy has %d versions after 20 more writes, want 50", flush, n)
		}
		if r, err := repair.Check(t.Context(), nil, copied, true); err != nil || r.Verdict != repair.VerdictClean {
			t.Errorf("flush %d: Check after writes = %v, %v, %v, want clean", flush, r.Verdict, r.Faults, err)
		}
	}
}
