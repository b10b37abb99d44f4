// Package log stores each committed transaction as a record, in files called segments. It
// appends records, reads them in order, and finds them in damaged segments. The file MARK says
// where the committed records end, see [Mark].
//
// The library tidwall/wal only appends. The records and their readers are our own, because the
// library has no checksums, and cannot recover from a torn write.
//
// Other programs should not use this package.
package log

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"syscall"

	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"

	"github.com/tidwall/wal"
)

// SegmentSize is the size in bytes at which the log continues in a new segment. It is small,
// because every writer reads the last segment when it opens the log. A segment can be larger
// by one record.
const SegmentSize = 256 << 10

// An Appender appends records to the log. It is the only use of the library tidwall/wal, which does
// not recover from damaged files or failed calls. So a caller must repair the end of the log before
// it opens an Appender (see package recovery). After any error it must stop using the Appender, and
// can remove the failed records with RollBack.
type Appender interface {
	// Append writes records. The first one has revision first, and the others follow it. If
	// the log was opened with sync, the records are on the disk when Append returns, but the
	// names of new segments may not be.
	Append(first engine.Rev, records [][]byte) error

	// Last returns the revision of the last record.
	Last() (engine.Rev, error)

	// Close closes the files, and syncs nothing.
	Close() error
}

// OpenAppender opens the log in dir. Every byte of the last segment must belong to a record. If
// sync is true, each Append syncs.
func OpenAppender(dir string, sync bool, segmentSize int64) (Appender, error) {
	if !filepath.IsAbs(dir) {
		// The library would use $PWD, whose symbolic links change the meaning of "..".
		workDir, err := syscall.Getwd()
		if err != nil {
			return nil, fmt.Errorf("open the log: %w", err)
		}
		dir = ospath.Join(workDir, dir)
	}

	// Use new options for each call, because wal.Open keeps and changes them.
	l, err := wal.Open(dir, &wal.Options{
		NoSync:      !sync,
		SegmentSize: int(segmentSize),
		LogFormat:   wal.Binary,
		AllowEmpty:  true, // the last segment may be empty, after all others moved to history/
		DirPerms:    0o700,
		FilePerms:   0o600,
	})
	if err != nil {
		return nil, err
	}

	file, err := segmentFileOf(l)
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return &walAppender{log: l, file: file}, nil
}

type walAppender struct {
	log   *wal.Log
	file  reflect.Value // the private field in which log keeps its open segment
	batch wal.Batch     // empty between calls of Append
}

// maxReusedBatch is the size in bytes up to which a batch is used again. The library never frees
// its memory.
const maxReusedBatch = 1 << 20

// segmentFileOf returns the private field sfile of the struct that l points to. The library offers
// no way to close a log without syncing it. See walAppender.Close and TestWALHasSegmentFile.
//
// The field is an *os.File, except in crash tests that replace package os in the library.
func segmentFileOf(l any) (reflect.Value, error) {
	field := reflect.ValueOf(l).Elem().FieldByName("sfile")
	if !field.IsValid() || field.Kind() != reflect.Pointer || !field.Type().Implements(reflect.TypeFor[io.Closer]()) {
		return reflect.Value{}, errors.New("this version of github.com/tidwall/wal has no field sfile that points to a file")
	}
	// reflect forbids Interface on an unexported field, so make a new Value at the same address.
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem(), nil
}

func (a *walAppender) Append(first engine.Rev, records [][]byte) error {
	if len(records) == 1 {
		return a.log.Write(uint64(first), records[0])
	}

	size := 0
	for i, r := range records {
		a.batch.Write(uint64(first)+uint64(i), r)
		size += len(r)
	}
	err := a.log.WriteBatch(&a.batch)
	a.batch.Clear()
	if size > maxReusedBatch {
		a.batch = wal.Batch{}
	}
	return err
}

func (a *walAppender) Last() (engine.Rev, error) {
	n, err := a.log.LastIndex()
	return engine.Rev(n), err
}

// Close closes the library's file directly, because wal.Log.Close would sync it first. That sync
// takes as long as a commit, and leaves the file open if it fails. It could also swallow a disk
// error, which the kernel may report to only one sync. After a failed append, it would flush the
// failed records to the disk before they are rolled back.
func (a *walAppender) Close() error {
	if a.file.IsNil() { // the library could not open the next segment
		return nil
	}
	return a.file.Interface().(io.Closer).Close()
}

// NextPosition returns where the log ends after a record of n bytes is appended at the position at.
// The library does not say where it wrote a record, so NextPosition repeats its rules for starting
// a new segment. Callers compare the result with the size of the file.
//
// Only Rev, Segment and Offset are advanced. Sum and Stamp still describe the previous record.
func NextPosition(at Position, n int, segmentSize int64) (end Position) {
	// The library starts a new, empty segment as soon as a record reaches the limit.
	end = recordStart(at, segmentSize)
	end.Rev++
	end.Offset += FrameSize(n)
	if end.Offset >= segmentSize {
		end.Segment, end.Offset = end.Rev+1, 0
	}
	return end
}

// recordStart returns where the library puts a record that is appended at the position at. It
// starts a new segment before the record if the current one is over the limit.
func recordStart(at Position, segmentSize int64) Position {
	if at.Offset > segmentSize {
		at.Segment, at.Offset = at.Rev+1, 0
	}
	return at
}

// RollBack truncates the log of a database to at after a failed append. If it returns nil, the
// records of the failed append are gone, even after a power failure.
func RollBack(dir *vfs.Dir, at Position) error {
	firsts, _, err := ListSegments(dir, Dir)
	if err != nil {
		return err
	}
	for i := len(firsts) - 1; i >= 0 && firsts[i] > at.Segment; i-- {
		if err := dir.Remove(ospath.Join(Dir, SegmentName(firsts[i]))); err != nil {
			return err
		}
	}
	if err := Truncate(dir, Dir, at); err != nil {
		return err
	}
	return SyncDirs(dir)
}

// Truncate truncates one segment to at and syncs it. It leaves later segments as they are.
func Truncate(fsys vfs.FS, dir string, at Position) error {
	f, err := fsys.OpenFile(ospath.Join(dir, SegmentName(at.Segment)), os.O_RDWR|vfs.NoFollow, 0)
	if err != nil {
		return err
	}
	return vfs.Finish(f, f.Truncate(at.Offset))
}

// SyncDirs syncs the names of all segments of a database. It syncs history/ first: a process
// that moved a segment there may have been killed before it synced the folder. If only log/
// were synced then, a power failure could remove both names of the segment.
func SyncDirs(dir *vfs.Dir) error {
	err := dir.SyncDir(HistoryDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return dir.SyncDir(Dir)
}

// NotPlain returns the *engine.CorruptError for a directory entry that has the name of a file or
// folder of the database, but the wrong type, such as a link or a device. kind is the type found.
func NotPlain(name string, kind fs.FileMode) error {
	what := "a special file"
	switch {
	case kind&fs.ModeSymlink != 0:
		what = "a symbolic link"
	case kind&fs.ModeNamedPipe != 0:
		what = "a named pipe"
	case kind&fs.ModeDevice != 0:
		what = "a device"
	case kind.IsDir():
		what = "a folder"
	case kind.IsRegular():
		what = "a file"
	}
	return &engine.CorruptError{File: name, Reason: what + " is in its place"}
}
