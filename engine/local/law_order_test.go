package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// An orderFS records what a power failure could undo: changes of files and folders that were not
// synced. At each call that makes something final, it checks that everything that must come before
// is on the disk. It passes all calls on to the real file system.
//
// Only one goroutine may use it.
type orderFS struct {
	vfs.FS
	t     *testing.T
	dirty map[string]bool                    // files whose bytes are not on the disk, by path
	names map[string]map[string]bool         // changed names that are not on the disk, by folder; true: added, false: removed
	rules map[string]int                     // how often each rule was checked
	dir   string                             // the database
	fail  func(segment string) (wrong error) // fails an append after it has written everything; may be nil
}

func newOrderFS(t *testing.T, dir string) *orderFS {
	return &orderFS{
		FS: vfs.OS, t: t, dir: dir, dirty: make(map[string]bool),
		names: make(map[string]map[string]bool), rules: make(map[string]int),
	}
}

// rule fails the test unless holds is true.
func (s *orderFS) rule(name string, holds bool, format string, args ...any) {
	s.t.Helper()
	s.rules[name]++
	if !holds {
		s.t.Errorf("%s: %s", name, fmt.Sprintf(format, args...))
	}
}

func (s *orderFS) changed(path string, added bool) {
	dir, name := filepath.Split(path)
	dir = filepath.Clean(dir)
	if s.names[dir] == nil {
		s.names[dir] = make(map[string]bool)
	}
	s.names[dir][name] = added
}

// unsynced lists the files and names in a folder of the database that are not on the disk, except
// MARK and temporary files.
func (s *orderFS) unsynced(dir string) (list []string) {
	passing := func(name string) bool {
		return name == log.MarkFile || name == manifest.UnfinishedFile || strings.HasSuffix(name, ".tmp") || strings.HasSuffix(name, ".new")
	}
	for _, path := range slices.Sorted(maps.Keys(s.dirty)) {
		if d, name := filepath.Split(path); filepath.Clean(d) == dir && !passing(name) {
			list = append(list, "bytes of "+name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.names[dir])) {
		// If a power failure undoes the removal of a file, a cleanup removes it again. But in log/,
		// an old file would bring back records that were removed.
		if added := s.names[dir][name]; !passing(name) && (added || filepath.Base(dir) == log.Dir) {
			list = append(list, "name of "+name)
		}
	}
	return list
}

func (s *orderFS) clean(rule string, dirs ...string) {
	s.t.Helper()
	for _, dir := range dirs {
		list := s.unsynced(filepath.Join(s.dir, dir))
		s.rule(rule, len(list) == 0, "not on the disk in %s/: %q", dir, list)
	}
}

// settled checks that everything is on the disk.
func (s *orderFS) settled(what string) {
	s.t.Helper()
	for _, dir := range []string{".", "..", log.Dir, log.HistoryDir, table.Dir, manifest.QuarantineDir} {
		list := s.unsynced(filepath.Join(s.dir, dir))
		s.rule("an answer is on the disk", len(list) == 0, "after %s, not on the disk in %s/: %q", what, dir, list)
	}
}

func (s *orderFS) Open(name string) (vfs.File, error) { return s.OpenFile(name, os.O_RDONLY, 0) }

func (s *orderFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	_, err := s.FS.Stat(name)
	f, errOpen := s.FS.OpenFile(name, flag, perm)
	if errOpen != nil {
		return nil, errOpen
	}
	if flag&os.O_CREATE != 0 && err != nil {
		s.changed(name, true)
		s.dirty[name] = true
	}
	return &orderFile{f, s, name}, nil
}

func (s *orderFS) Mkdir(name string, perm fs.FileMode) error {
	err := s.FS.Mkdir(name, perm)
	if err == nil {
		s.changed(name, true)
	}
	return err
}

func (s *orderFS) Rename(from, to string) error {
	s.rule("a file is on the disk before it gets its name", !s.dirty[from], "%s to %s", filepath.Base(from), filepath.Base(to))
	switch {
	case filepath.Base(from) == manifest.UnfinishedFile:
		s.clean("everything is on the disk before a manifest", ".", log.Dir, table.Dir, log.HistoryDir, manifest.QuarantineDir)
		s.rule("MARK is on the disk before a manifest", !s.dirty[filepath.Join(s.dir, log.MarkFile)], "MARK is not")
	case filepath.Base(to) == manifest.File, filepath.Base(to) == manifest.CopyFile:
		s.clean("tables are on the disk before MANIFEST names them", table.Dir)
	case filepath.Base(filepath.Dir(to)) == log.HistoryDir:
		s.clean("MANIFEST is on the disk before segments leave the log", ".")
	}
	err := s.FS.Rename(from, to)
	if err == nil {
		s.changed(from, false)
		s.changed(to, true)
		delete(s.dirty, from)
		delete(s.dirty, to) // the rename has replaced this file
	}
	return err
}

func (s *orderFS) Remove(name string) error {
	switch filepath.Base(filepath.Dir(name)) {
	case table.Dir, log.HistoryDir:
		if !strings.HasSuffix(name, ".tmp") {
			s.clean("MANIFEST is on the disk before files go", ".")
		}
	case log.Dir:
		s.clean("bytes are kept before they are cut", manifest.QuarantineDir)
	}
	err := s.FS.Remove(name)
	if err == nil {
		s.changed(name, false)
		delete(s.dirty, name)
	}
	return err
}

func (s *orderFS) SyncDir(name string) error {
	if filepath.Base(name) == log.Dir {
		s.clean("a moved segment is in history before it is out of the log", log.HistoryDir)
	}
	err := s.FS.SyncDir(name)
	if err == nil {
		delete(s.names, filepath.Clean(name))
	}
	return err
}

type orderFile struct {
	vfs.File
	s    *orderFS
	name string
}

func (f *orderFile) WriteAt(b []byte, offset int64) (int, error) {
	if filepath.Base(f.name) == log.MarkFile {
		if m, reason := log.DecodeMark(b); reason != "" {
			f.s.t.Errorf("MARK is written with bytes that are none: %s", reason)
		} else if manifest.Exists(vfs.At(vfs.OS, f.s.dir)) && m.Durable == m.Pos.Rev {
			f.s.clean("records are on the disk before MARK says so", log.Dir)
		}
	}
	f.s.dirty[f.name] = true
	return f.File.WriteAt(b, offset)
}

func (f *orderFile) Write(b []byte) (int, error) {
	f.s.dirty[f.name] = true
	return f.File.Write(b)
}

func (f *orderFile) Truncate(size int64) error {
	if filepath.Base(filepath.Dir(f.name)) == log.Dir {
		f.s.clean("bytes are kept before they are cut", manifest.QuarantineDir)
	}
	f.s.dirty[f.name] = true
	return f.File.Truncate(size)
}

func (f *orderFile) Sync() error {
	err := f.File.Sync()
	if err == nil {
		delete(f.s.dirty, f.name)
	}
	return err
}

// An orderAppender records the writes of the log library, which does not use FS. scripts/blackbox
// tests that the library really syncs.
type orderAppender struct {
	log.Appender
	s      *orderFS
	dir    string
	synced bool
}

func (s *orderFS) openAppender(dir string, sync bool, segmentSize int64) (log.Appender, error) {
	a, err := log.OpenAppender(dir, sync, segmentSize)
	return &orderAppender{a, s, dir, sync}, err
}

func (a *orderAppender) segments() []engine.Rev {
	firsts, _, err := log.ListSegments(vfs.OS, a.dir)
	if err != nil {
		a.s.t.Error(err)
	}
	return firsts
}

func (a *orderAppender) Append(first engine.Rev, records [][]byte) error {
	for _, b := range records {
		var r log.Record
		err := r.Parse(b)
		if err == nil {
			err = r.Each(func(o *log.Operation) error {
				if o.Op == log.OpIngest {
					a.s.clean("a table is on the disk before the log names it", table.Dir)
				}
				return nil
			})
		}
		if err != nil {
			a.s.t.Errorf("a record that cannot be read is appended: %v", err)
		}
	}
	before := a.segments()
	err := a.Appender.Append(first, records)
	after := a.segments()
	for _, first := range after {
		path := filepath.Join(a.dir, log.SegmentName(first))
		if !slices.Contains(before, first) {
			a.s.changed(path, true)
		}
		delete(a.s.dirty, path) // the library syncs a segment before it starts the next
	}
	if last := filepath.Join(a.dir, log.SegmentName(after[len(after)-1])); !a.synced {
		a.s.dirty[last] = true
	}
	if a.s.fail != nil {
		return a.s.fail(filepath.Join(a.dir, log.SegmentName(after[len(after)-1])))
	}
	return err
}

// An orderRun is the workload whose calls are checked.
type orderRun struct {
	*orderFS
	clock *fixture.Clock
	db    *DB
}

func (r *orderRun) open() {
	r.t.Helper()
	if r.db != nil {
		r.db.Close()
	}
	s := lawSizes
	s.flush, s.minHistory = 1<<20, 1<<10
	r.db = mustOpen(r.t, r.dir, Options{Now: r.clock.Now, Author: "w", FS: r.orderFS, sizes: s, openAppender: r.openAppender})
}

// do runs a call that must succeed. After that, everything must be on the disk.
func (r *orderRun) do(what string, f func(ctx context.Context) error) {
	r.t.Helper()
	r.clock.Ms++
	if err := f(r.t.Context()); err != nil {
		r.t.Fatalf("%s: %v", what, err)
	}
	r.settled(what)
}

func (r *orderRun) set(keys, size int) {
	r.t.Helper()
	r.do(fmt.Sprintf("a transaction of %d keys", keys), func(context.Context) error {
		writes := make(map[string]*fixture.Cell)
		for i := range keys {
			writes[fixture.UserKey(fmt.Sprintf("k%02d", i))] = &fixture.Cell{Value: strings.Repeat("v", size)}
		}
		_, err := fixture.UpdateAll(r.db, writes)
		return err
	})
}

func (r *orderRun) load(from, to int) {
	r.t.Helper()
	r.do("a load", func(ctx context.Context) error {
		_, err := r.db.Load(ctx, func(yield func(engine.Write, error) bool) {
			for i := from; i < to; i++ {
				if !yield(engine.Write{Key: fmt.Sprintf("l%03d", i), Value: []byte("loaded")}, nil) {
					return
				}
			}
		}, engine.Replace)
		return err
	})
}

// lastSegment returns the path of the newest segment of the log.
func (r *orderRun) lastSegment() string {
	firsts, _, err := log.ListSegments(vfs.OS, filepath.Join(r.dir, log.Dir))
	if err != nil {
		r.t.Fatal(err)
	}
	return filepath.Join(r.dir, log.Dir, log.SegmentName(firsts[len(firsts)-1]))
}

// died leaves the log as if a process was killed between the append and the sync: the record is in
// the file, but MARK does not have it, and it may not be on the disk.
func (r *orderRun) died(otherBoot bool) {
	r.t.Helper()
	path := filepath.Join(r.dir, log.MarkFile)
	old, err := os.ReadFile(path)
	if err != nil {
		r.t.Fatal(err)
	}
	r.set(1, 7)
	if otherBoot {
		old = fixture.AsOtherBoot(r.t, old)
	}
	if err := os.WriteFile(path, old, 0o600); err != nil {
		r.t.Fatal(err)
	}
	firsts, _, err := log.ListSegments(vfs.OS, filepath.Join(r.dir, log.Dir))
	if err != nil {
		r.t.Fatal(err)
	}
	for i, first := range firsts {
		if otherBoot || i == len(firsts)-1 {
			path := filepath.Join(r.dir, log.Dir, log.SegmentName(first))
			r.dirty[path] = true
			r.changed(path, true)
		}
	}
	r.open()
}

// What a commit, MARK or MANIFEST promises is on the disk before. No file is removed before its
// replacement is on the disk, and no file gets its name before its bytes are. So a power failure
// never loses what was promised.
func TestLawOrderOfSyncs(t *testing.T) {
	base := fixture.Dir(t)
	r := &orderRun{orderFS: newOrderFS(t, filepath.Join(base, "a.kv")), clock: fixture.NewClock()}
	r.open()
	defer func() { r.db.Close() }()
	for round := range 3 {
		r.set(1, 20)
		r.set(2, 20)
		r.set(30, 60) // starts a new segment
		r.load(0, 5)  // small enough for the log
		r.load(10*round, 10*round+60)
		r.do("a flush", func(ctx context.Context) error { return r.db.flush(ctx) })
		r.set(3, 20)
		r.do("maintenance", func(ctx context.Context) error { return r.db.maintain(ctx, 3) })
	}
	r.do("a delete", func(context.Context) error {
		_, err := fixture.UpdateAll(r.db, map[string]*fixture.Cell{fixture.UserKey("k01"): nil})
		return err
	})
	keep := time.Duration(0)
	r.do("compact", func(ctx context.Context) error {
		err := r.db.Compact(ctx, CompactOptions{Keep: &keep})
		return err
	})
	r.recoveries()
	for _, mode := range []string{setting.Interval, setting.Never, setting.Always} {
		r.do("fsync "+mode, func(ctx context.Context) error { return r.db.SetSetting(ctx, "fsync", mode) })
		if mode == setting.Always {
			r.set(1, 5)
			continue
		}
		// With these settings, commits need not be on the disk.
		for range 3 {
			if _, err := fixture.UpdateAll(r.db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: strings.Repeat(mode, 60)}}); err != nil {
				t.Fatal(err)
			}
		}
		if mode == setting.Interval {
			r.open() // Close syncs the commits
			r.settled("closing")
		}
	}
	r.backups(base)
	for _, name := range slices.Sorted(maps.Keys(r.rules)) {
		t.Logf("%5d × %s", r.rules[name], name)
	}
	if len(r.rules) != 11 {
		t.Errorf("%d rules were looked at, want 11", len(r.rules))
	}
}

// recoveries runs the ways in which a writer repairs the end of the log.
func (r *orderRun) recoveries() {
	for _, otherBoot := range []bool{false, true} {
		r.died(otherBoot)
		r.set(1, 8)
		f, err := os.OpenFile(r.lastSegment(), os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			r.t.Fatal(err)
		}
		_, _ = f.WriteString("\x70kv\x01 torn")
		f.Close()
		r.open()
		r.set(1, 9)
	}
	// A writer was killed after it created a segment.
	rev, _, err := r.db.Newest(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	empty := filepath.Join(r.dir, log.Dir, log.SegmentName(rev+1))
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		r.t.Fatal(err)
	}
	r.changed(empty, true)
	r.open()
	r.set(1, 11)
	// An append fails after it has written everything, within a segment and at its end.
	for _, keys := range []int{1, 40} {
		r.fail = func(segment string) error { r.dirty[segment] = true; return fixture.ErrFault }
		_, err := fixture.UpdateAll(r.db, map[string]*fixture.Cell{fixture.UserKey("never"): {Value: strings.Repeat("n", 40*keys)}})
		if err == nil || errors.Is(err, engine.ErrUnknownOutcome) {
			r.t.Errorf("Update with a failing append = %v, want not committed", err)
		}
		r.fail = nil
		r.settled("a failed append")
		r.set(1, 10)
	}
}

// backups makes and restores a snapshot.
func (r *orderRun) backups(base string) {
	snapshot := filepath.Join(base, "s.kvs")
	r.do("a snapshot", func(ctx context.Context) error {
		_, err := r.db.Snapshot(ctx, snapshot)
		return err
	})
	r.dir = filepath.Join(base, "b.kv")
	r.do("a restore", func(ctx context.Context) error {
		_, err := backup.Restore(ctx, snapshot, r.dir, backup.Options{FS: r.orderFS, Now: r.clock.Now})
		return err
	})
}

// Without MARK, a record that a power failure has torn looks like damage. So a writer that replaces
// a lost MARK makes the new one durable before it appends a record.
func TestNewMarkIsSyncedBeforeRecord(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	r := &orderRun{orderFS: newOrderFS(t, dir), clock: fixture.NewClock()}
	r.open()
	r.set(1, 10)

	mark := filepath.Join(dir, log.MarkFile)
	if err := os.Remove(mark); err != nil {
		t.Fatal(err)
	}
	r.fail = func(string) error {
		_, hasNewName := r.names[dir][log.MarkFile]
		r.rule("a new MARK is on the disk", !r.dirty[mark] && !hasNewName, "a record is appended first")
		return nil
	}
	r.open()
	defer r.db.Close()
	r.set(1, 10)
	if r.rules["a new MARK is on the disk"] == 0 {
		t.Error("no record was appended")
	}
}
