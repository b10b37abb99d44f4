package local

import (
	"errors"
	"os"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
	"kvsh/engine/view"
)

// A fileAppender appends to a log in any file system. It writes the same bytes as the library tidwall/wal,
// which can only write to a directory of the operating system.
type fileAppender struct {
	fsys        vfs.FS
	dir         string
	fsync       bool
	segmentSize int64
	end         log.Position
}

// openFileAppender returns the function that opens a log on fsys.
func openFileAppender(fsys vfs.FS) func(dir string, fsync bool, segmentSize int64) (log.Appender, error) {
	return func(dir string, fsync bool, segmentSize int64) (log.Appender, error) {
		firsts, _, err := log.ListSegments(fsys, dir)
		if err != nil {
			return nil, err
		}
		last := view.AfterRev(firsts[len(firsts)-1] - 1)
		end, err := log.Scan(log.SegmentsIn(fsys, dir), firsts, last, nil, func(*log.Record, log.Position) error { return nil })
		return &fileAppender{fsys, dir, fsync, segmentSize, end}, err
	}
}

// Append writes the records of a segment together, as the library does.
func (a *fileAppender) Append(_ engine.Rev, records [][]byte) error {
	if a.end.Offset > a.segmentSize {
		a.end.Segment, a.end.Offset = a.end.Rev+1, 0
	}
	var b []byte
	for start := a.end; len(records) > 0; records = records[1:] {
		b = log.AppendFrame(b, records[0])
		a.end = log.NextPosition(a.end, len(records[0]), a.segmentSize)
		isFull := a.end.Segment != start.Segment
		if isFull || len(records) == 1 {
			if err := a.write(start, b); err != nil {
				return err
			}
		}
		if isFull {
			if err := a.write(a.end, nil); err != nil { // a full segment is followed by an empty one
				return err
			}
			start, b = a.end, nil
		}
	}
	return nil
}

func (a *fileAppender) write(at log.Position, b []byte) error {
	f, err := a.fsys.OpenFile(ospath.Join(a.dir, log.SegmentName(at.Segment)), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, at.Offset)
	if err == nil && a.fsync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func (a *fileAppender) Last() (engine.Rev, error) { return a.end.Rev, nil }
func (a *fileAppender) Close() error              { return nil }
