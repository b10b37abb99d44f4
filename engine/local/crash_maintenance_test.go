//go:build crash

package local

import (
	"context"
	"io/fs"
	"maps"
	"path/filepath"
	"syscall"
	"time"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/vfs"
	"kvsh/engine/vfs/crashfs"
)

// crashSweep lets days pass, so that commits flush, end segments, trim history and sweep. One table is reused, one is
// dropped and one is rewritten.
func crashSweep(c *crashRun) {
	c.sizes.minHistory, c.sizes.table = 1<<20, 4<<10
	db := c.open()
	c.loadInOrder(db, putN(0, 30, 300))
	c.write(db, deletes(putN(14, 28, 0)))
	for i := range 6 {
		if i < 3 {
			c.clock.Ms += (8 * oneDay).Milliseconds()
		}
		c.write(db, put1("tick", string(rune('0'+i))))
	}
	if db.writer.man.Upkeep().SweptAt == 0 {
		c.t.Error("there was no sweep")
	}
}

// crashLongKey overwrites one value until merges move it to runs of its own.
func crashLongKey(c *crashRun) {
	c.sizes.minHistory = 8 << 10
	db := c.open()
	split := false
	for i := range 10 {
		writes := putN(5, 6, 1200+i)
		maps.Copy(writes, putN(i%2*9, i%2*9+1, 5))
		c.write(db, writes)
		c.must(db.maintain(context.Background(), 2))
		for _, l := range db.writer.man.Tables {
			split = split || (l.HasOneKey() && l.Ref.Entries > 1)
		}
	}
	if !split {
		c.t.Error("no key was split")
	}
}

// A fullFS has room for another MANIFEST only after one of the two was removed.
type fullFS struct {
	*crashfs.FS
	dir string
}

func (s fullFS) OpenFile(path string, flag int, perm fs.FileMode) (vfs.File, error) {
	if _, err := s.Stat(filepath.Join(s.dir, manifest.File)); err == nil && filepath.Ext(path) == ".new" {
		return nil, &fs.PathError{Op: "open", Path: path, Err: syscall.ENOSPC}
	}
	return s.FS.OpenFile(path, flag, perm)
}

// crashFullDisk removes history and dead versions on a disk without a free block.
func crashFullDisk(c *crashRun) {
	ctx := context.Background()
	c.sizes.minHistory = 1 << 20
	db := c.open()
	for i := range 3 {
		c.write(db, putN(0, 8-2*i, 150+i))
		c.must(db.flush(ctx))
	}
	o := c.options()
	o.FS = fullFS{c.fs, c.dir}
	full, err := Open(c.dir, o)
	c.must(err)
	c.must(full.Compact(ctx, CompactOptions{Keep: new(time.Duration)}))
	c.write(db, put1("end", "e"))
}
