package local

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

func (l *life) compact(keep *time.Duration) {
	l.t.Helper()
	if err := l.db.Compact(l.t.Context(), CompactOptions{Keep: keep}); err != nil {
		l.t.Fatalf("Compact = %v", err)
	}
}

func (l *life) writeFile(path string, data []byte) {
	l.t.Helper()
	if err := vfs.WriteNew(l.disk, path, data); err != nil {
		l.t.Fatal(err)
	}
}

// tearLog appends the start of a record to the log, as a killed writer does. Recovery needs room to quarantine it.
func (l *life) tearLog() {
	path := fmt.Sprintf("a.kv/log/%020d", l.db.writer.mark.Pos.Segment)
	l.writeFile(path, append(l.disk.files()[path], "torn"...))
}

// overwrite writes a large value some times.
func (l *life) overwrite(times int) {
	for range times {
		l.set("page", l.value(1500, 0))
	}
}

// On a disk without a free block, Compact with Keep 0 removes every old value and makes the database writable again.
func TestCompactFullDisk(t *testing.T) {
	for name, fill := range map[string]func(l *life){
		"old values": func(l *life) { l.overwrite(40) },
		"imports": func(l *life) {
			for range 3 {
				l.write(l.values("row", 50, 500))
			}
		},
		"half of each table": func(l *life) {
			l.overwrite(20) // its history is the only room for a new table
			for _, prefix := range []string{"a", "b", "c"} {
				l.write(l.values(prefix, 60, 500))
				l.write(deletes(l.values(prefix, 30, 0)))
			}
		},
		"killed import": func(l *life) {
			l.overwrite(1)
			l.writeFile("a.kv/tables/0000000000000001.tmp", make([]byte, 50_000))
			l.tearLog()
		},
		"killed writer": func(l *life) {
			l.overwrite(40)
			l.tearLog()
		},
		"damaged MANIFEST.copy": func(l *life) {
			l.overwrite(40)
			l.writeFile("a.kv/MANIFEST.copy", make([]byte, len(l.manifest().Encode())))
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLife(t)
			l.set("keep", l.value(10, 0))
			if err := l.db.maintain(t.Context(), 0); err != nil {
				t.Fatal(err)
			}
			fill(l)
			l.now = l.now.Add(time.Second)
			l.disk.capacity = l.disk.used()
			// This is not a load, which would make room by removing the unfinished table.
			if err := fixture.Set(t.Context(), l.db, strings.Repeat("k", 1500)); !manifest.IsDiskFull(err) {
				t.Fatalf("a write to the full disk = %v, want no space", err)
			}
			l.compact(new(time.Duration))
			if oldest := l.oldestDead(); oldest.Before(l.now) {
				t.Errorf("a value that died at %v is still on the disk", oldest)
			}
			l.write(l.values("new", 1, 1500))
			l.checkState()
		})
	}
}

// If nothing can be freed without room, Compact says how much room is enough.
func TestCompactSaysWhatItNeeds(t *testing.T) {
	l := newLife(t)
	l.write(l.values("row", 150, 500))
	l.write(deletes(l.values("row", 10, 0)))
	l.disk.capacity = l.disk.used()
	err := l.db.Compact(t.Context(), CompactOptions{Keep: new(time.Duration)})
	for range 2 { // for the flush, then for the table
		full, ok := errors.AsType[*SpaceError](err)
		if !ok {
			t.Fatalf("Compact = %v, want a SpaceError", err)
		}
		l.checkState()
		l.disk.capacity = l.disk.used() + full.Need
		if err = l.db.Compact(t.Context(), CompactOptions{Keep: new(time.Duration)}); err == nil {
			return
		}
	}
	t.Fatalf("Compact with the room that it asked for = %v", err)
}

// A change of MANIFEST on a full disk is announced in MARK, so that other handles do not go on with the old one.
func TestFullDiskChangeIsAnnounced(t *testing.T) {
	l := newLife(t)
	l.overwrite(20)
	if _, _, err := fixture.Dump(l.db, 1); err != nil {
		t.Fatal(err)
	}
	if err := l.db.trimHistory(t.Context(), new(time.Duration), l.db.changeOnFullDisk); err != nil {
		t.Fatal(err)
	}
	if first, _, err := l.db.Beginning(t.Context()); err != nil || first != l.manifest().FirstReadable() || first <= 1 {
		t.Errorf("Beginning = %d, %v, want %d", first, err, l.manifest().FirstReadable())
	}
}

// Maintenance that fails for lack of space is not repeated by every commit.
func TestMaintenanceStalls(t *testing.T) {
	l := newLife(t)
	l.write(l.values("row", 200, 500))
	l.write(deletes(l.values("row", 1, 0)))
	l.disk.capacity = l.disk.used() + 10<<10 + 2*smallParity
	notices := 0
	l.db.opts.Notice = func(string) { notices++ }
	for range 2 {
		l.now = l.now.Add(10 * oneDay)
		l.set("counter", l.value(0, 0))
	}
	for range 5 {
		l.set("counter", l.value(0, 0))
	}
	if notices != 1 {
		t.Errorf("%d notices about a sweep that has no room, want 1", notices)
	}
}

// Reclaimable is within 10% or one sector of what Compact frees, and writes nothing.
func TestReclaimable(t *testing.T) {
	for name, fill := range map[string]func(l *life){
		"overwritten": func(l *life) { l.overwrite(60) },
		"deleted in the tail": func(l *life) {
			l.write(l.values("row", 100, 2000))
			l.write(deletes(l.values("row", 50, 0)))
		},
		"a few small values": func(l *life) {
			l.write(l.values("row", 3000, 10))
			l.write(l.values("row", 600, 10))
		},
		"expired": func(l *life) {
			for i := range 50 {
				l.set(fmt.Sprint(i), l.value(1000, time.Hour))
			}
			l.run(3, oneDay, func(int) { l.set("counter", l.value(0, 0)) })
		},
	} {
		for _, keep := range []time.Duration{0, time.Hour} {
			t.Run(fmt.Sprint(name, " ", keep), func(t *testing.T) {
				l := newLife(t)
				l.write(l.values("static", 100, 300))
				fill(l)
				l.now = l.now.Add(2 * time.Hour)
				l.set("recent", l.value(100, 0))
				before, written := l.disk.size(), l.disk.written
				got, err := l.db.Reclaimable(t.Context(), CompactOptions{Keep: &keep})
				if err != nil || l.disk.size() != before || l.disk.written != written {
					t.Fatalf("Reclaimable = %v, and the size went from %d to %d", err, before, l.disk.size())
				}
				l.compact(&keep)
				if freed := before - l.disk.size(); max(got-freed, freed-got) > max(freed/10, vfs.PageSize) {
					t.Errorf("Reclaimable = %d, but Compact freed %d", got, freed)
				}
			})
		}
	}
}

// A manifest that has no room to grow stays as it was.
func TestFullDiskKeepsManifests(t *testing.T) {
	l := newLife(t)
	l.overwrite(1)
	before := l.disk.files()
	larger := l.manifest().Clone()
	larger.Set("padding", strings.Repeat("x", diskBlock))
	l.disk.capacity = 1
	if err := manifest.WriteOnFullDisk(l.db.dir, larger); !manifest.IsDiskFull(err) {
		t.Fatalf("WriteOnFullDisk = %v, want no space", err)
	}
	if !maps.EqualFunc(l.disk.files(), before, bytes.Equal) {
		t.Error("WriteOnFullDisk has failed, but has changed a file")
	}
}

// If the disk fails in the middle of overwriting a manifest, the other one is valid, even if one was damaged before.
func TestFullDiskKeepsValidManifest(t *testing.T) {
	for _, damaged := range []string{"", manifest.File, manifest.CopyFile} {
		l := newLife(t)
		l.overwrite(1)
		man := l.manifest()
		if damaged != "" {
			l.writeFile("a.kv/"+damaged, make([]byte, len(man.Encode())))
		}
		next := man.Clone()
		l.disk.capacity, l.disk.tearsWrites = 1, true
		if err := manifest.WriteOnFullDisk(l.db.dir, next); !errors.Is(err, syscall.EIO) {
			t.Fatalf("WriteOnFullDisk = %v, want the error of the disk", err)
		}
		if got, err := manifest.Read(l.db.dir); err != nil || got.Generation != man.Generation {
			t.Errorf("with %q damaged: Read = %v, want the old manifest", damaged, err)
		}
		l.disk.tearsWrites = false
	}
}
