package log

import (
	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A HistoryWriter fills history/ of a database that is being built. Call Add for each record in order, then Finish.
type HistoryWriter struct {
	Dir *vfs.Dir // of the database; history/ must exist

	segment []byte     // the frames that are not written yet
	first   engine.Rev // of segment
}

// Add appends the encoded record of a revision.
func (w *HistoryWriter) Add(rev engine.Rev, encoded []byte) error {
	if len(w.segment) == 0 {
		w.first = rev
	}
	w.segment = AppendFrame(w.segment, encoded)
	if len(w.segment) < SegmentSize {
		return nil
	}
	return w.EndSegment()
}

// Finish makes all records durable.
func (w *HistoryWriter) Finish() error {
	if err := w.EndSegment(); err != nil {
		return err
	}
	return w.Dir.SyncDir(HistoryDir)
}

// EndSegment writes the current segment, so that the next record begins a new one.
func (w *HistoryWriter) EndSegment() error {
	if len(w.segment) == 0 {
		return nil
	}
	err := vfs.WriteNew(w.Dir, ospath.Join(HistoryDir, SegmentName(w.first)), w.segment)
	w.segment = w.segment[:0]
	return err
}
