package local

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/vfs"
)

// A fault says which calls of a file system fail, and how.
type fault struct {
	reads bool          // count the calls that read, not those that change something
	at    int           // the number of the first call that fails, from 1; 0: none
	times int           // how many calls fail; forever: all later ones
	err   syscall.Errno // the error; 0: the process is killed during the first call
	part  part          // how much of the first call is done before it fails
}

const forever = 1 << 30

// A part says how much of a call is done before it fails. A call other than a write is done
// completely, or not at all for partNone.
type part int

const (
	partNone part = iota // nothing
	partByte             // one byte
	partHalf
	partMost // all but one byte
	partAll
)

func (p part) of(size int) int {
	switch p {
	case partByte:
		return min(1, size)
	case partHalf:
		return size / 2
	case partMost:
		return max(size-1, 0)
	case partAll:
		return size
	}
	return 0
}

func (f fault) String() string {
	kind := "change"
	if f.reads {
		kind = "read"
	}
	how := fmt.Sprint("fails with ", f.err)
	if f.err == 0 {
		how = "is the last of its process"
	}
	times := fmt.Sprint(f.times, " times")
	if f.times == forever {
		times = "for ever"
	}
	done := [...]string{"nothing", "a byte", "half", "all but a byte", "all"}[f.part]
	return fmt.Sprintf("%s %d %s, %s, with %s done", kind, f.at, how, times, done)
}

// errFault is in every error that a fault causes.
var errFault = errors.New("injected fault")

// killed is the panic that ends a killed process.
type killed struct{}

// A faultFS counts the calls that read files and those that change them, including those of the log
// library. Some fail. After the process is killed, calls do nothing, because its deferred functions
// still run.
//
// Only one goroutine may call functions that change something.
type faultFS struct {
	vfs.FS
	fault   fault
	changes int
	reads   int
	names   []string // the calls that the fault counts, for messages
	writes  []bool   // whether each of them is a write, so that a part of it can be done
	dead    atomic.Bool
	files   []vfs.File     // all files that were opened
	before  func(call int) // called before each call, with its number from 1; may be nil

	mu sync.Mutex // guards the counts, names and files, because a check opens several tables at the same time
}

// end closes the files and so releases their locks, as the system does for a killed process.
func (s *faultFS) end() {
	for _, f := range s.files {
		f.Close()
	}
	s.files = nil
}

// hit reports whether a call has failed.
func (s *faultFS) hit() bool { return s.fault.at > 0 && len(s.names) >= s.fault.at }

// count counts a call. It returns whether the call must fail, and whether it is the first to fail.
func (s *faultFS) count(read, write bool, what string) (wrong, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.before != nil {
		s.before(s.changes + s.reads + 1)
	}
	n := &s.changes
	if read {
		n = &s.reads
	}
	*n++
	if read != s.fault.reads {
		return false, false
	}
	s.names = append(s.names, what)
	s.writes = append(s.writes, write)
	f := s.fault
	return f.at > 0 && *n >= f.at && *n-f.at < f.times, *n == f.at
}

// wrong returns the error of a failed call. If the process is to be killed, it panics.
func (s *faultFS) wrong() error {
	if s.fault.err == 0 {
		s.dead.Store(true)
		panic(killed{})
	}
	return fmt.Errorf("%w: %w", errFault, s.fault.err)
}

// change runs a call that changes something, or lets it fail.
func (s *faultFS) change(what string, do func() error) error {
	if s.dead.Load() {
		return errFault
	}
	wrong, first := s.count(false, false, what)
	if !wrong {
		return do()
	}
	if first && s.fault.part != partNone {
		_ = do()
	}
	return s.wrong()
}

// write runs a call that writes size bytes, or lets it fail after a part of them.
func (s *faultFS) write(what string, size int, do func(size int) (int, error)) (int, error) {
	if s.dead.Load() {
		return 0, errFault
	}
	wrong, first := s.count(false, true, what)
	if !wrong {
		return do(size)
	}
	n := 0
	if first {
		if n = s.fault.part.of(size); n > 0 {
			n, _ = do(n)
		}
	}
	return n, s.wrong()
}

// read runs a call that reads, or lets it fail.
func (s *faultFS) read(what string, do func() error) error {
	if s.dead.Load() {
		return errFault
	}
	if wrong, _ := s.count(true, false, what); wrong {
		return s.wrong()
	}
	return do()
}

func (s *faultFS) Open(name string) (vfs.File, error) { return s.OpenFile(name, os.O_RDONLY, 0) }

func (s *faultFS) OpenFile(name string, flag int, perm fs.FileMode) (f vfs.File, err error) {
	open := func() error {
		f, err = s.FS.OpenFile(name, flag, perm)
		if err == nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.files = append(s.files, f)
		}
		return err
	}
	if flag&os.O_CREATE != 0 {
		err = s.change("create "+filepath.Base(name), open)
	} else {
		err = s.read("open "+filepath.Base(name), open)
	}
	if err != nil {
		return nil, err
	}
	return &faultFile{f, s, filepath.Base(name)}, nil
}

func (s *faultFS) Link(f vfs.File, name string) error {
	linker, ok := s.FS.(vfs.Linker)
	if !ok {
		return errors.ErrUnsupported
	}
	return s.change("link "+filepath.Base(name), func() error {
		return linker.Link(f.(*faultFile).File, name)
	})
}

func (s *faultFS) Mkdir(name string, perm fs.FileMode) error {
	return s.change("mkdir "+filepath.Base(name), func() error { return s.FS.Mkdir(name, perm) })
}

func (s *faultFS) Rename(from, to string) error {
	return s.change("rename "+filepath.Base(from), func() error { return s.FS.Rename(from, to) })
}

func (s *faultFS) Remove(name string) error {
	return s.change("remove "+filepath.Base(name), func() error { return s.FS.Remove(name) })
}

func (s *faultFS) SyncDir(name string) error {
	return s.change("syncdir "+filepath.Base(name), func() error { return nil })
}

func (s *faultFS) ReadDir(name string) (entries []fs.DirEntry, err error) {
	err = s.read("readdir "+filepath.Base(name), func() error {
		entries, err = s.FS.ReadDir(name)
		return err
	})
	return entries, err
}

func (s *faultFS) Stat(name string) (info fs.FileInfo, err error) {
	err = s.read("stat "+filepath.Base(name), func() error {
		info, err = s.FS.Stat(name)
		return err
	})
	return info, err
}

type faultFile struct {
	vfs.File
	s    *faultFS
	name string
}

func (f *faultFile) ReadAt(b []byte, offset int64) (n int, err error) {
	err = f.s.read("read "+f.name, func() error {
		n, err = f.File.ReadAt(b, offset)
		return err
	})
	if errors.Is(err, errFault) && f.s.fault.part != partNone {
		n, _ = f.File.ReadAt(b[:f.s.fault.part.of(len(b))], offset)
	}
	return n, err
}

func (f *faultFile) Stat() (info fs.FileInfo, err error) {
	err = f.s.read("fstat "+f.name, func() error {
		info, err = f.File.Stat()
		return err
	})
	return info, err
}

func (f *faultFile) Map(size int, whole bool) (data []byte, unmap func() error, err error) {
	err = f.s.read("map "+f.name, func() error {
		data, unmap, err = f.File.Map(size, whole)
		return err
	})
	return data, unmap, err
}

func (f *faultFile) WriteAt(b []byte, offset int64) (int, error) {
	if f.name == log.MarkFile && f.s.fault.err == 0 {
		// MARK fits into a sector, so a killed process writes it completely or not at all.
		n := 0
		err := f.s.change("write "+f.name, func() (err error) { n, err = f.File.WriteAt(b, offset); return err })
		return n, err
	}
	return f.s.write("write "+f.name, len(b), func(size int) (int, error) { return f.File.WriteAt(b[:size], offset) })
}

func (f *faultFile) Write(b []byte) (int, error) {
	return f.s.write("write "+f.name, len(b), func(size int) (int, error) { return f.File.Write(b[:size]) })
}

func (f *faultFile) Sync() error {
	return f.s.change("sync "+f.name, func() error { return nil })
}

func (f *faultFile) Truncate(size int64) error {
	return f.s.change("truncate "+f.name, func() error { return f.File.Truncate(size) })
}

// A faultAppender counts the writes and syncs of the log library, which does not use FS, and lets
// some fail. A write may be done in part. After a failure, the library has the records in memory
// anyway.
type faultAppender struct {
	log.Appender
	s   *faultFS
	dir string
}

func (s *faultFS) openAppender(dir string, sync bool, segmentSize int64) (log.Appender, error) {
	var a log.Appender
	err := s.change("open log", func() (err error) {
		a, err = appenderOn(s.FS)(dir, sync, segmentSize)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &faultAppender{a, s, dir}, nil
}

func (a *faultAppender) Append(first engine.Rev, records [][]byte) error {
	var all []byte
	for _, r := range records {
		all = log.AppendFrame(all, r)
	}
	_, err := a.s.write("append", len(all), func(size int) (int, error) {
		if size == len(all) {
			return size, a.Appender.Append(first, records)
		}
		return size, a.short(all[:size])
	})
	if err != nil {
		return err
	}
	return a.s.change("sync of an append", func() error { return nil })
}

// short writes bytes to the end of the last segment, like a write that was done in part.
func (a *faultAppender) short(b []byte) error {
	fsys := vfs.OS
	if a.s != nil {
		fsys = a.s.FS
	}
	firsts, _, err := log.ListSegments(fsys, a.dir)
	if err != nil {
		return err
	}
	f, err := fsys.OpenFile(filepath.Join(a.dir, log.SegmentName(firsts[len(firsts)-1])), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		_, err = f.WriteAt(b, info.Size())
	}
	return errors.Join(err, f.Close())
}

// part.of returns the right number of bytes.
func TestFaultParts(t *testing.T) {
	for p, want := range map[part][3]int{partNone: {}, partByte: {0, 1, 1}, partHalf: {0, 0, 5}, partMost: {0, 0, 9}, partAll: {0, 1, 10}} {
		if got := [3]int{p.of(0), p.of(1), p.of(10)}; got != want {
			t.Errorf("part %d of 0, 1 and 10 bytes = %v, want %v", p, got, want)
		}
	}
}
