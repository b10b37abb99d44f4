package local

import (
	"errors"
	"os"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/view"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A fileAppender is a log.Appender for any file system, such as the one in memory. It writes the
// same bytes as the library tidwall/wal, which can only write to a directory of the operating
// system.
//
// The log is a series of files called segments, each named after the revision of its first record.
// When a segment reaches segmentSize, the next one is created at once, and is empty at first.
type fileAppender struct {
	fsys        vfs.FS
	dir         string
	fsync       bool // whether Append fsyncs what it writes
	segmentSize int64
	end         log.Position // where the next record goes
}

// openFileAppender returns a value for Options.openAppender that opens a log on fsys. The log must
// have at least one segment.
func openFileAppender(fsys vfs.FS) func(dir string, fsync bool, segmentSize int64) (log.Appender, error) {
	return func(dir string, fsync bool, segmentSize int64) (log.Appender, error) {
		firsts, _, err := log.ListSegments(fsys, dir)
		if err != nil {
			return nil, err
		}

		// Find the end of the log by scanning its last segment.
		last := view.AfterRev(firsts[len(firsts)-1] - 1)
		end, err := log.Scan(log.SegmentsIn(fsys, dir), firsts, last, nil, func(*log.Record, log.Position) error { return nil })
		return &fileAppender{fsys, dir, fsync, segmentSize, end}, err
	}
}

// Append implements log.Appender. Like the library, it uses one write for all records that go to
// the same segment.
func (a *fileAppender) Append(_ engine.Rev, records [][]byte) error {
	// The last segment may be too large already, since writers need not agree on the size.
	if a.end.Offset > a.segmentSize {
		a.end.Segment, a.end.Offset = a.end.Rev+1, 0
	}

	// b collects the frames that are to be written at start.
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

// write writes b at a position of the log, and creates the segment if it does not exist.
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
