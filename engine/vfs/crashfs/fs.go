// Package crashfs tests programs for crashes. Its file system, [FS], is in memory and records every
// call that changes it. A test runs the program on an FS from [Mount]. For any moment of that run,
// [History.States] computes disks that a crash may leave, and a [Model] says what the crash may
// lose. The test then mounts each of those disks, and checks that the program recovers.
//
// An FS is a vfs.FS. For tidwall/wal, a library that calls package os itself, this package also has
// some functions of packages os and io/ioutil, which find the FS by its path. So that library runs
// on an FS after two of its import lines are changed.
//
// Other programs should not use this package.
package crashfs

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"kvsh/engine/vfs"
)

// mountPoint is the folder in which each FS gets a numbered path, such as /crashfs/7. It does not
// exist on the real disk.
const mountPoint = "/crashfs/"

var (
	mounts     sync.Map // from the name in mountPoint to the *FS
	mountCount atomic.Int64
)

// An FS is a vfs.Memory that records each call that changes it, as an Op. An Op identifies a file
// or folder by an inode number (Ino), which a rename does not change. vfs.Memory has no such
// numbers, so the FS assigns them.
type FS struct {
	// BeforeRead, if not nil, is called before each call that reads. It may call Play to simulate
	// the concurrent changes of another process. Set it before the FS is used.
	BeforeRead func()

	// FailSync, if not nil, is called for each sync of a file, and makes it fail by returning true;
	// see OpLost. Set it before the FS is used.
	FailSync func(path string) bool

	mem    *vfs.Memory
	path   string          // where the FS is mounted, without a slash at the end
	base   *Disk           // the disk that was mounted
	silent map[string]bool // base names of files whose writes are not recorded

	mu    sync.Mutex       // guards everything below; held during a change and its recording
	inos  map[any]Ino      // the number of each file and folder, keyed by FileInfo.Sys
	files map[Ino]vfs.File // the files of base, and those that Play has created
	dirs  map[Ino]string   // the paths of the folders of base, and of those that Play has created
	ops   []Op             // the recorded calls
	next  Ino              // the greatest Ino so far
}

// Mount returns a file system with the content of a disk. Call Unmount when it is no longer needed.
// silent lists the base names of files that only people read. Writes to those files are not
// recorded.
func Mount(d *Disk, silent ...string) *FS {
	id := fmt.Sprint(mountCount.Add(1))
	s := &FS{
		mem: vfs.NewMemory(), path: mountPoint + id, base: d, silent: map[string]bool{},
		inos: map[any]Ino{}, files: map[Ino]vfs.File{}, dirs: map[Ino]string{},
	}
	for _, base := range silent {
		s.silent[base] = true
	}

	must(s.mem.Mkdir(filepath.Dir(s.path), 0o700))
	must(s.mem.Mkdir(s.path, 0o700))
	s.dirs[Root] = s.path
	s.number(s.path, Root)
	s.fill(Root)

	// A crash may have left files and folders without a name. Do not use their numbers again.
	for ino := range d.Files {
		s.next = max(s.next, ino)
	}
	for _, ino := range d.Names {
		s.next = max(s.next, ino)
	}

	mounts.Store(id, s)
	return s
}

// fill recursively creates the files and folders that s.base has in the folder dir.
func (s *FS) fill(dir Ino) {
	for at, ino := range s.base.Names {
		if at.Dir != dir {
			continue
		}
		data, isFile := s.base.Files[ino]
		switch {
		case !isFile:
			s.Play(Op{Kind: OpMkdir, Ino: ino, At: at})
			s.fill(ino)
		case s.files[ino] != nil: // a crash has left two names of the file
			must(s.mem.Link(s.files[ino], s.pathOf(at)))
		default:
			s.Play(Op{Kind: OpCreate, Ino: ino, At: at})
			s.Play(Op{Kind: OpWrite, Ino: ino, Data: data})
		}
	}
}

// must panics if err is not nil. It is for calls that fail only because of a bug.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Unmount removes the file system from the mounts. Open files can still be used.
func (s *FS) Unmount() { mounts.Delete(s.path[len(mountPoint):]) }

// Path returns the path where the file system is mounted.
func (s *FS) Path() string { return s.path }

// Ops returns the number of recorded calls.
func (s *FS) Ops() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.ops)
}

// History returns the calls since Mount.
func (s *FS) History() *History {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &History{Base: s.base, Ops: slices.Clone(s.ops)}
}

// Play applies a recorded call to the file system, without recording it again. The call's files and
// folders must be on the disk that was mounted, or have been created by Play. Syncs have no effect.
// Play panics if the call fails.
func (s *FS) Play(o Op) {
	s.mu.Lock()
	defer s.mu.Unlock()

	path, err := s.pathOf(o.At), error(nil)
	switch o.Kind {
	case OpCreate:
		s.files[o.Ino], err = s.mem.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
		s.number(path, o.Ino)
	case OpMkdir:
		err = s.mem.Mkdir(path, 0o700)
		s.dirs[o.Ino] = path
		s.number(path, o.Ino)
	case OpRename:
		err = s.mem.Rename(s.pathOf(o.From), path)
		s.moved()
	case OpExchange:
		err = s.mem.Exchange(s.pathOf(o.From), path)
		s.moved()
	case OpRemove:
		err = s.mem.Remove(path)
	case OpTruncate:
		err = s.files[o.Ino].Truncate(o.Size)
	case OpWrite:
		_, err = s.files[o.Ino].WriteAt(o.Data, o.Offset)
	}
	must(err)
}

// moved recomputes s.dirs after a rename or an exchange, which may have moved a folder.
func (s *FS) moved() {
	var walk func(path string)
	walk = func(path string) {
		s.dirs[s.ino(path)] = path
		entries, err := s.mem.ReadDir(path)
		must(err)
		for _, e := range entries {
			if e.IsDir() {
				walk(path + "/" + e.Name())
			}
		}
	}
	walk(s.path)
}

// pathOf returns the path of a folder entry. The folder must be in s.dirs.
func (s *FS) pathOf(at Name) string { return s.dirs[at.Dir] + "/" + at.Base }

// number assigns the number ino to the file or folder at path, and returns ino.
func (s *FS) number(path string, ino Ino) Ino {
	info, err := s.mem.Stat(path)
	must(err)
	s.inos[info.Sys()] = ino
	s.next = max(s.next, ino)
	return ino
}

// ino returns the number of the file or folder at path, or 0 (the same as Root) if there is none.
func (s *FS) ino(path string) Ino {
	info, err := s.mem.Stat(path)
	if err != nil {
		return 0
	}
	return s.inos[info.Sys()]
}

// name converts a path to a folder entry: the number of the parent folder and the last element.
func (s *FS) name(path string) Name {
	return Name{Dir: s.ino(filepath.Dir(path)), Base: filepath.Base(path)}
}

// done records the call that o describes if its result, err, is nil, and returns err. o is a
// function so that it can look at the effect of the call. The caller holds mu.
func (s *FS) done(err error, o func() Op) error {
	if err == nil {
		s.ops = append(s.ops, o())
	}
	return err
}

// reading calls BeforeRead, if it is set. The caller must not hold mu, which Play locks.
func (s *FS) reading() {
	if s.BeforeRead != nil {
		s.BeforeRead()
	}
}

// Open implements vfs.FS.
func (s *FS) Open(path string) (vfs.File, error) { return s.OpenFile(path, os.O_RDONLY, 0) }

// OpenFile implements vfs.FS.
func (s *FS) OpenFile(path string, flag int, _ fs.FileMode) (vfs.File, error) {
	f, err := s.open(path, flag)
	if err != nil {
		return nil, err
	}
	return f, nil
}

// open opens a file, and records an OpCreate or an OpTruncate if the flags had that effect.
func (s *FS) open(path string, flag int) (*File, error) {
	if flag&os.O_CREATE == 0 {
		s.reading()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	before, errBefore := s.mem.Stat(path)
	f, err := s.mem.OpenFile(path, flag, 0o600)
	if err != nil {
		return nil, err
	}

	if errBefore != nil {
		s.ops = append(s.ops, Op{Kind: OpCreate, Ino: s.number(path, s.next+1), At: s.name(path)})
	}
	ino := s.ino(path)
	if errBefore == nil && flag&os.O_TRUNC != 0 && before.Size() > 0 {
		s.ops = append(s.ops, Op{Kind: OpTruncate, Ino: ino})
	}
	return &File{File: f, s: s, ino: ino, path: path, silent: s.silent[filepath.Base(path)]}, nil
}

// Mkdir implements vfs.FS.
func (s *FS) Mkdir(path string, perm fs.FileMode) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.done(s.mem.Mkdir(path, perm), func() Op {
		return Op{Kind: OpMkdir, Ino: s.number(path, s.next+1), At: s.name(path)}
	})
}

// Rename implements vfs.FS.
func (s *FS) Rename(from, to string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rename(from, to)
}

// RenameExclusive implements vfs.ExclusiveRenamer.
func (s *FS) RenameExclusive(from, to string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := s.mem.Stat(to); err == nil {
		return &fs.PathError{Op: "rename", Path: to, Err: fs.ErrExist}
	}
	return s.rename(from, to)
}

// rename renames a file and records that. The caller holds mu.
func (s *FS) rename(from, to string) error {
	was := s.name(from)
	return s.done(s.mem.Rename(from, to), func() Op {
		return Op{Kind: OpRename, Ino: s.ino(to), At: s.name(to), From: was}
	})
}

// Exchange implements vfs.Exchanger.
func (s *FS) Exchange(a, b string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.done(s.mem.Exchange(a, b), func() Op {
		return Op{Kind: OpExchange, Ino: s.ino(a), At: s.name(a), From: s.name(b), Other: s.ino(b)}
	})
}

// Remove implements vfs.FS.
func (s *FS) Remove(path string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	ino := s.ino(path)
	return s.done(s.mem.Remove(path), func() Op { return Op{Kind: OpRemove, Ino: ino, At: s.name(path)} })
}

// SyncDir implements vfs.FS.
func (s *FS) SyncDir(path string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.done(s.mem.SyncDir(path), func() Op { return Op{Kind: OpSync, Ino: s.ino(path)} })
}

// Stat implements vfs.FS.
func (s *FS) Stat(path string) (fs.FileInfo, error) {
	s.reading()
	return s.mem.Stat(path)
}

// ReadDir implements vfs.FS.
func (s *FS) ReadDir(path string) ([]fs.DirEntry, error) {
	s.reading()
	return s.mem.ReadDir(path)
}
