//go:build unix

package local

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// tryBadSectors spoils each sector of the log in turn, in memory only. It returns an error if
// log.Rebuild returns a wrong byte, or anything of the log as it is. unprotected names a sector
// that was not rebuilt although its segment has unflushed records, or is empty.
func tryBadSectors(fsys vfs.FS, path string, boot vfs.BootID) (unprotected string, _ error) {
	ctx, dir := context.Background(), vfs.At(fsys, path)
	if rebuilt, err := log.Rebuild(ctx, dir, boot); rebuilt != nil || err != nil {
		return "", errors.Join(errors.New("the parity finds damage in an undamaged log"), err)
	}
	man, err := manifest.Read(dir)
	if err != nil {
		return "", err
	}
	segments, _, err := log.List(dir)
	if err != nil {
		return "", err
	}

	for _, s := range segments {
		isFlushed := s.Next != 0 && s.Next <= man.Flushed.Rev+1
		if isFlushed {
			continue
		}
		good, err := log.ReadSegmentFrom(dir, s.File(), 0)
		if err != nil {
			return "", err
		}
		for offset := 0; offset < len(good); offset += vfs.PageSize {
			bad := bytes.Clone(good)
			for i := offset; i < min(offset+vfs.PageSize, len(bad)); i++ {
				bad[i] ^= 0xa5
			}
			patched := &vfs.Patched{FS: fsys}
			damaged := vfs.At(patched, path)
			info, err := damaged.Stat(s.File())
			if err != nil {
				return "", err
			}
			patched.Add(info, vfs.Content(bad))

			place := fmt.Sprintf("the sector at %d of %s", offset, s.File())
			rebuilt, err := log.Rebuild(ctx, damaged, boot)
			switch {
			case err != nil:
				return "", err
			case rebuilt != nil && (rebuilt.File != s.File() || !haveSameRecords(rebuilt.Content, good)):
				return "", fmt.Errorf("the parity rebuilds %s wrongly", place)
			case rebuilt == nil || !bytes.Equal(rebuilt.Content, good):
				unprotected = place
			}
		}
	}
	return unprotected, nil
}

// haveSameRecords reports whether two segments agree as far as both have intact records. After a
// crash, the parity may lack records that the log has, or have some that the crash has torn.
func haveSameRecords(a, b []byte) bool {
	_, restOfA := log.CountRecords(a)
	_, restOfB := log.CountRecords(b)
	intact := min(len(a)-len(restOfA), len(b)-len(restOfB))
	return bytes.Equal(a[:intact], b[:intact])
}

func wantProtected(t *testing.T, fsys vfs.FS, path, when string) {
	t.Helper()
	if unprotected, err := tryBadSectors(fsys, path, vfs.BootOf(vfs.At(fsys, path))); unprotected != "" || err != nil {
		t.Fatalf("%s: not rebuilt: %q; error: %v", when, unprotected, err)
	}
}

// editMark changes the content of MARK in place.
func editMark(t *testing.T, path string, edit func([]byte) []byte) {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path, log.MarkFile))
	if err == nil {
		err = os.WriteFile(filepath.Join(path, log.MarkFile), edit(content), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// After any commit, the parity can rebuild each sector that has an unflushed record, whatever has
// happened to the database before.
func TestLawParity(t *testing.T) {
	search.Rounds(t, 3, func(t *testing.T, r *rand.Rand) {
		ctx, path := t.Context(), filepath.Join(fixture.Dir(t), "db")
		o := Options{sizes: sizes{segment: 8 << 10, flush: 48 << 10, mergeStep: 32 << 10, loadMemory: 64 << 10, smallLoad: 512}}
		db := openTest(t, path, o)
		fixture.MustUpdate(t, db, set(0, 1, 10))

		// Each event is followed by a commit of a new DB, or of one that stays open.
		events := []struct {
			name     string
			happen   func() error
			needsNew bool
		}{
			{name: "a commit", happen: func() error { return nil }},
			{name: "a load", happen: func() error { mustLoad(t, db, set(0, 30, 100)); return nil }},
			{name: "a load that is not flushed", happen: func() error { loadWithoutFlush(t, db, set(0, 30, 100)); return nil }},
			{name: "a compaction", happen: func() error { return db.Compact(ctx, CompactOptions{}) }},
			{name: "a new segment", happen: func() error { return db.withWriteLock(ctx, db.endSegment) }},
			{name: "a torn tail", happen: func() error {
				segments, _, err := log.List(db.dir)
				last := segments[len(segments)-1].File()
				content, readErr := vfs.ReadFrom(db.dir, last, 0)
				return errors.Join(err, readErr, writeFile(db.dir, last, append(content, "\x7fkv"...)))
			}},
			{name: "a restart with an older MARK", happen: func() error {
				older := fixture.ReadImage(t, path)[log.MarkFile]
				fixture.MustUpdate(t, db, set(0, 2, 500))
				editMark(t, path, func([]byte) []byte { return fixture.AsOtherBoot(t, older) })
				return nil
			}},
			{name: "a writer that knows no parity", happen: func() error {
				older := fixture.ReadImage(t, path)[log.MarkFile]
				other := mustOpen(t, path, o)
				fixture.MustUpdate(t, other, set(0, 2, 500))
				editMark(t, path, func(b []byte) []byte { return append(b[:log.MarkSize], older[log.MarkSize:]...) })
				return other.Close()
			}},
			{name: "a MARK without parity", needsNew: true, happen: func() error {
				editMark(t, path, func(b []byte) []byte { return b[:log.MarkSize] })
				return nil
			}},
			{name: "a torn parity", needsNew: true, happen: func() error {
				editMark(t, path, func(b []byte) []byte { b[len(b)-1]++; return b })
				return nil
			}},
		}
		for range 40 {
			event := events[r.IntN(len(events))]
			if err := event.happen(); err != nil {
				t.Fatalf("%s: %v", event.name, err)
			}
			writer := db
			if event.needsNew || r.IntN(2) == 0 {
				writer = openTest(t, path, o)
			}
			fixture.MustUpdate(t, writer, set(0, 1+r.IntN(4), 1+r.IntN(4000)))
			wantProtected(t, vfs.OS, path, "after "+event.name)
		}
	})
}

// The parity of a short log is a copy of it, so the parity must lose each value that the log loses.
func TestParityKeepsNoRemovedValue(t *testing.T) {
	const secret = "open-sesame-4711"
	for name, remove := range map[string]func(db *DB, path string) error{
		"forget": func(_ *DB, path string) error { return Forget(t.Context(), path, "", []string{"pin"}, Options{}) },
		"compact": func(db *DB, _ string) error {
			return db.Compact(t.Context(), CompactOptions{Keep: new(time.Duration(0))})
		},
		"compact with a copy of MARK in quarantine/": func(db *DB, path string) error {
			err := writeFile(db.dir, manifest.QuarantineDir+"/saved", fixture.ReadImage(t, path)[log.MarkFile])
			return errors.Join(err, db.Compact(t.Context(), CompactOptions{Keep: new(time.Duration(0))}))
		},
		"the first step of removing a database": func(db *DB, _ string) error { return manifest.RemoveData(db.dir) },
	} {
		parent := fixture.Dir(t)
		path := filepath.Join(parent, "db")
		db := openTest(t, path, Options{})
		fixture.Update(t, db, func(_ context.Context, tx engine.Tx) error { return tx.Set("pin", []byte(secret)) })
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("pin"): nil})
		if !bytes.Contains(fixture.ReadImage(t, path)[log.MarkFile], []byte(secret)) {
			t.Fatal("MARK does not have the value to begin with")
		}

		if err := remove(db, path); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for file, content := range fixture.ReadImage(t, parent) {
			if bytes.Contains(content, []byte(secret)) {
				t.Errorf("after %s, %s has the value", name, file)
			}
		}
	}
}

// A commit succeeds if the parity has no room, and a later one adds the parity. A commit that fails
// leaves nothing in the parity.
func TestParityOnFullDisk(t *testing.T) {
	disk := newSmallDisk()
	o := Options{FS: disk, openAppender: openFileAppender(disk)}
	fixture.MustUpdate(t, openTest(t, "db", o), set(0, 1, diskBlock))
	if err := writeFile(disk, "db/MARK", disk.files()["db/MARK"][:log.MarkSize]); err != nil {
		t.Fatal(err)
	}

	disk.capacity = disk.used()
	db := openTest(t, "db", o)
	fixture.MustUpdate(t, db, set(0, 1, 10))
	if size := len(disk.files()["db/MARK"]); size != log.MarkSize {
		t.Errorf("MARK has %d bytes on a full disk, want no parity", size)
	}
	disk.capacity = 0
	fixture.MustUpdate(t, db, set(0, 1, 10))
	wantProtected(t, disk, "db", "after the disk was full")

	disk.capacity = disk.used()
	if _, err := fixture.UpdateAll(db, set(25, 26, 1000)); !manifest.IsDiskFull(err) {
		t.Fatalf("Update = %v, want a full disk", err)
	}
	if bytes.Contains(disk.files()["db/MARK"], []byte("zzzzzzzz")) {
		t.Error("MARK has the value of a failed commit")
	}
	wantProtected(t, disk, "db", "after a failed commit")
}

// A bad sector in the parity alone stops nothing, even if MARK must be copied because it has a
// second hard link.
func TestUnreadableParity(t *testing.T) {
	path := filepath.Join(fixture.Dir(t), "db")
	mark := filepath.Join(path, log.MarkFile)
	fixture.MustUpdate(t, openTest(t, path, Options{}), set(0, 1, 5000))
	info, err := os.Stat(mark)
	if err := errors.Join(err, os.Link(mark, path+".link")); err != nil {
		t.Fatal(err)
	}

	disk := badSectorFS{FS: vfs.OS, file: info, page: 1, pageSize: vfs.PageSize}
	report, err := repair.Check(t.Context(), disk, path, true)
	if err != nil || report.Verdict != repair.VerdictClean {
		t.Errorf("Check = %+v, %v, want no damage", report, err)
	}
	o := Options{FS: disk, Notice: func(text string) { t.Errorf("unexpected notice: %s", text) }}
	fixture.MustUpdate(t, openTest(t, path, o), set(0, 1, 10))
	wantProtected(t, disk, path, "after a commit")
}

// Whoever may not read MANIFEST may not read the parity either.
func TestParityIsPrivate(t *testing.T) {
	path := filepath.Join(fixture.Dir(t), "db")
	mark := filepath.Join(path, log.MarkFile)
	fixture.MustUpdate(t, openTest(t, path, Options{}), set(0, 1, 10))
	if err := os.Chmod(mark, 0o644); err != nil {
		t.Fatal(err)
	}

	fixture.MustUpdate(t, openTest(t, path, Options{}), set(0, 1, 10))
	info, err := os.Stat(mark)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode().Perm() != 0o600 {
		t.Errorf("MARK has the mode %v, want 0600", info.Mode())
	}
}
