//go:build unix

package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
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
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"

	"golang.org/x/sys/unix"
)

// A badSectorFS is a disk that cannot read one page of a file. If the file is replaced, the new one
// is written to other sectors and can be read.
type badSectorFS struct {
	vfs.FS
	file     os.FileInfo
	page     int64
	pageSize int64 // a multiple of the size of the machine's pages, which Mprotect needs
}

type badSectorFile struct {
	vfs.File
	from, to int64 // the offsets of the page and of the next one
}

func (s badSectorFS) Open(name string) (vfs.File, error) { return s.OpenFile(name, os.O_RDONLY, 0) }

func (s badSectorFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err == nil && os.SameFile(info, s.file) {
		return badSectorFile{f, s.page * s.pageSize, (s.page + 1) * s.pageSize}, nil
	}
	return f, nil
}

// ReadAt returns the bytes before the page and an error, as the system does.
func (f badSectorFile) ReadAt(p []byte, off int64) (int, error) {
	if off+int64(len(p)) <= f.from || off >= f.to {
		return f.File.ReadAt(p, off)
	}
	n, err := f.File.ReadAt(p[:max(f.from-off, 0)], off)
	return n, errors.Join(err, unix.EIO)
}

// Map makes the page unreadable for the process. That causes the same fault as a bad sector.
func (f badSectorFile) Map(size int, whole bool) ([]byte, func() error, error) {
	data, unmap, err := f.File.Map(size, whole)
	if err == nil && f.from < int64(size) {
		err = unix.Mprotect(data[f.from:min(f.to, int64(size))], unix.PROT_NONE)
	}
	return data, unmap, err
}

// If a sector of any file cannot be read, only its content is lost. Reads return the right value,
// or an error with the file. A check reports a fault, unless the sector has only parity.
// A write removes nothing that was acknowledged, and a repaired database has no faults.
func TestLawBadSector(t *testing.T) {
	search.Rounds(t, 5, func(t *testing.T, r *rand.Rand) {
		ctx, dir := t.Context(), filepath.Join(fixture.Dir(t), "db")
		o := Options{sizes: sizes{segment: 8 << 10, flush: 64 << 10, mergeStep: 32 << 10, loadMemory: 64 << 10, smallLoad: 512, minHistory: 1 << 20}}
		db := openTest(t, dir, o)
		want := map[string]string{"k:00": ""}
		fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k:00", nil) })
		for range 20 + r.IntN(100) {
			fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) (err error) {
				for range 1 + r.IntN(3) {
					key, value := fmt.Sprintf("k:%02d", r.IntN(100)), strings.Repeat(fmt.Sprint(r.Uint64()), 1+r.IntN(50))
					want[key] = value
					err = errors.Join(err, tx.Set(key, []byte(value)))
				}
				return err
			})
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
		if r.IntN(2) == 0 {
			mark := filepath.Join(dir, log.MarkFile)
			b, err := os.ReadFile(mark)
			if err == nil {
				err = os.WriteFile(mark, fixture.AsOtherBoot(t, b), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		var files []string
		for _, pattern := range []string{manifest.File, manifest.CopyFile, log.MarkFile, "log/*", "history/*", "tables/*"} {
			found, _ := filepath.Glob(filepath.Join(dir, pattern))
			files = append(files, found...)
		}
		files = slices.DeleteFunc(files, func(name string) bool { info, err := os.Stat(name); return err != nil || info.Size() == 0 })
		path := files[r.IntN(len(files))]
		name, _ := filepath.Rel(dir, path)
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		// Machines with arm64 have pages of 4, 16 or 64 KiB.
		pageSize := max(int64(os.Getpagesize()), []int64{4 << 10, 4 << 10, 16 << 10, 64 << 10}[r.IntN(4)])
		bad := badSectorFS{vfs.OS, info, r.Int64N((info.Size() + pageSize - 1) / pageSize), pageSize}
		place := fmt.Sprintf("%s with page %d of %d bytes unreadable", name, bad.page, pageSize)
		o.FS = bad

		// damaged reports whether err is an error. It must be about the damaged file.
		damaged := func(what string, err error) bool {
			var c *engine.CorruptError
			if err != nil && (!errors.As(err, &c) || c.File != name || c.Reason != vfs.ErrUnreadable.Error()) {
				t.Errorf("%s: %s = %v, want damage there", place, what, err)
			}
			return err != nil
		}
		read := func(fsys vfs.FS) (readable int) {
			o := o
			o.FS = fsys
			db, err := Open(dir, o)
			if damaged("Open", err) {
				return 0
			}
			defer db.Close()
			for key, value := range want {
				err := db.View(ctx, func(tx engine.Tx) error {
					e, err := tx.Get(key)
					if err == nil && string(e.Value) != value {
						t.Errorf("%s: Get(%q) gives another value", place, key)
					}
					return err
				})
				if !damaged("Get", err) {
					readable++
				}
			}
			damaged("Scan", db.View(ctx, func(tx engine.Tx) error {
				for e, err := range tx.Scan(engine.Range{Borrow: r.IntN(2) == 0}) {
					if err != nil {
						return err
					}
					if string(e.Value) != want[e.Key] {
						t.Errorf("%s: Scan gives another value of %q", place, e.Key)
					}
				}
				return nil
			}))
			return readable
		}
		if n := read(bad); n < len(want) && (name == log.MarkFile || strings.HasPrefix(name, log.HistoryDir)) {
			t.Errorf("%s: %d of %d keys can be read", place, n, len(want))
		}

		report, err := repair.Check(ctx, bad, dir, true)
		if err != nil {
			t.Fatalf("%s: Check = %v", place, err)
		}
		isReported := slices.ContainsFunc(report.Faults, func(f repair.Fault) bool { return f.File == name && f.Reason != "" })
		hasOnlyParity := name == log.MarkFile && bad.page > 0
		if strings.HasPrefix(name, table.Dir) {
			hasOnlyParity = slices.Contains(report.DamagedParity, name)
		}
		if isReported == hasOnlyParity {
			t.Errorf("%s: Check finds %+v", place, report.Faults)
		}

		if db, err := Open(dir, o); !damaged("Open", err) {
			err = engine.Set(ctx, db, "k:00", []byte(want["k:00"]))
			damaged("Update", err)
			db.Close()
		}
		if n := read(vfs.OS); n < len(want) {
			t.Fatalf("%s: %d of %d keys are there when it can be read again", place, n, len(want))
		}

		plan, err := repair.PlanFor(ctx, bad, dir, repair.Options{})
		if err != nil {
			t.Fatalf("%s: PlanRepair = %v", place, err)
		}
		if pageSize == vfs.PageSize && strings.HasPrefix(name, table.Dir) && plan.LossN > 0 {
			t.Errorf("%s: the repair loses %+v, want the sector rebuilt from parity", place, plan.Losses)
		}
		if _, err := repair.InPlace(ctx, bad, dir, repair.Options{AcceptLoss: plan.LossN}); err != nil {
			t.Fatalf("%s: Repair = %v", place, err)
		}
		if report, err := repair.Check(ctx, bad, dir, true); err != nil || report.Verdict == repair.VerdictDamaged {
			t.Errorf("%s: Check after the repair = %s %+v, %v", place, report.Verdict, report.Faults, err)
		}
		if plan.LossN == 0 && read(bad) < len(want) {
			t.Errorf("%s: keys are gone after a repair that loses nothing", place)
		}
	})
}
