package log

import (
	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A HistoryWriter writes the older part of the log of a database that is being built, for example
// by a restore or a repair. It collects records in memory, and writes each full segment as a new
// file in the folder history/.
//
// Call Add for each record, in the order of the revisions, and then Finish.
type HistoryWriter struct {
	Dir *vfs.Dir // the directory of the database; history/ must exist

	segment []byte     // the contents of the current segment, which is not written yet
	first   engine.Rev // the revision of its first record, which names the file
}

// Add appends a record, whose encoding it copies. A fork gets a segment of its own.
func (w *HistoryWriter) Add(r *Record, encoded []byte) error {
	isFork := r.Skipped > 0
	if isFork {
		if err := w.EndSegment(); err != nil {
			return err
		}
	}

	if len(w.segment) == 0 {
		w.first = r.Previous() + 1
	}
	w.segment = AppendFrame(w.segment, encoded)
	if len(w.segment) < SegmentSize && !isFork {
		return nil
	}
	return w.EndSegment()
}

// Finish writes the last segment, and makes all segments and their names durable.
func (w *HistoryWriter) Finish() error {
	if err := w.EndSegment(); err != nil {
		return err
	}
	return w.Dir.SyncDir(HistoryDir)
}

// EndSegment writes and syncs the current segment, so that the next record begins a new one. It
// does nothing if the segment is empty.
func (w *HistoryWriter) EndSegment() error {
	if len(w.segment) == 0 {
		return nil
	}
	err := vfs.WriteNew(w.Dir, ospath.Join(HistoryDir, SegmentName(w.first)), w.segment)
	w.segment = w.segment[:0]
	return err
}
