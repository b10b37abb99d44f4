package view

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"runtime/debug"
	"syscall"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/vfs"
)

// maxPinnedSegments is about half of the mappings that Linux allows a process, and covers 8 GiB of
// full segments. If the log is longer, only its oldest segments are pinned, because retention
// removes those first.
const maxPinnedSegments = 1 << 15

// A PinnedLog is a range of committed records that stays readable even if another process trims the
// history, for example while a backup copies it. It takes no lock. Instead, it holds on to the
// files of the log (its segments), whose contents then outlive their deletion. It maps all but the
// last into memory and closes them, because there may be more of them than the limit on open files.
type PinnedLog struct {
	reader RecordReader
	firsts []engine.Rev // the first revision of each segment, pinned or not
	to     engine.Rev   // the last revision of the range
}

// PinLog pins the records from one revision to another, both included. It returns engine.ErrHistoryGone if the first one is no
// longer kept. The caller must call Release.
func PinLog(dir *vfs.Dir, from, to engine.Rev) (*PinnedLog, error) {
	l := &PinnedLog{reader: RecordReader{Dir: dir, At: AfterRev(from - 1), pinned: make(map[engine.Rev]*pinnedSegment)}, to: to}
	if from > to {
		return l, nil
	}
	err := l.pinFrom(from)
	if errors.Is(err, fs.ErrNotExist) {
		err = l.reader.missing()
	}
	if err != nil {
		l.Release()
		return nil, err
	}
	return l, nil
}

// pinFrom pins the segments of the range that begins at revision from and ends at l.to, but no more
// than maxPinnedSegments. It returns fs.ErrNotExist if a segment that it needs is gone.
func (l *PinnedLog) pinFrom(from engine.Rev) (err error) {
	l.firsts, err = log.AllSegments(l.reader.Dir)
	if err != nil {
		return err
	}
	if len(l.firsts) == 0 || l.firsts[0] > from {
		return fs.ErrNotExist
	}

	for i, first := range l.firsts {
		isLast := i+1 == len(l.firsts) || l.firsts[i+1] > l.to
		if !isLast && l.firsts[i+1] <= from {
			continue // the segment ends before from
		}
		segment, err := pinSegment(l.reader.Dir, first, isLast)
		if err != nil {
			return err
		}
		l.reader.pinned[first] = segment
		if isLast || len(l.reader.pinned) == maxPinnedSegments {
			break
		}
	}
	return nil
}

// Each calls f with the pinned records in order, as Records does. It reads with a copy of l.reader,
// so it may be called again.
func (l *PinnedLog) Each(ctx context.Context, f func(*log.Record) error) error {
	r := l.reader
	if r.At.Rev >= l.to {
		return nil
	}
	return cmp.Or(r.scan(ctx, l.firsts, l.to, f))
}

// Release frees the segments.
func (l *PinnedLog) Release() {
	for _, segment := range l.reader.pinned {
		_ = segment.release() // nothing was written, so an error loses nothing
	}
	clear(l.reader.pinned)
}

// A pinnedSegment is a vfs.File with only the methods that a log.Scanner needs.
type pinnedSegment struct {
	vfs.File        // always nil, so all other methods panic
	folder   string // log.Dir or log.HistoryDir
	info     fs.FileInfo
	content  io.ReaderAt
	release  func() error
}

// pinSegment maps a segment. The last segment of the range stays an open file instead, because a
// writer may still truncate it, and reading a mapping past the end of its file is a memory fault.
func pinSegment(dir *vfs.Dir, first engine.Rev, isLast bool) (*pinnedSegment, error) {
	in := log.Finder{Dir: dir}
	f, err := in.Open(first)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, err
	}
	if isLast {
		return &pinnedSegment{folder: in.Folder, info: info, content: f, release: f.Close}, nil
	}

	defer f.Close()
	data, unmap, err := f.Map(int(info.Size()), true)
	if err != nil {
		return nil, err
	}
	return &pinnedSegment{folder: in.Folder, info: info, content: bytes.NewReader(data), release: unmap}, nil
}

// ReadAt implements io.ReaderAt. In a mapping, a sector that the disk cannot read causes a memory
// fault. ReadAt turns that fault into the EIO that reading the file would return.
func (s *pinnedSegment) ReadAt(p []byte, offset int64) (n int, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			err = &fs.PathError{Op: "read", Path: s.info.Name(), Err: syscall.EIO}
		}
	}()
	return s.content.ReadAt(p, offset)
}

func (s *pinnedSegment) Stat() (fs.FileInfo, error) { return s.info, nil }

// Close does nothing, because the segment must stay pinned until PinnedLog.Release.
func (s *pinnedSegment) Close() error { return nil }
