package view

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
)

// The log has one record for each commit. It is a series of files called segments, each named after
// its first revision. Segments start in log/, move to history/ once they have been flushed to
// tables, and are deleted when retention ends. Readers take no lock, so a segment can move or
// disappear during a read. RecordReader looks in both folders, and tells an expired segment from a
// lost one.

// Records calls f with the committed records from one revision to another, both included, in
// order. They may be in log/ or history/. A record is valid only during the call. Records returns
// engine.ErrHistoryGone if the first one is no longer kept. A fork is included if the range has any
// of the revisions that it skips.
func Records(ctx context.Context, dir *vfs.Dir, from, to engine.Rev, f func(*log.Record) error) error {
	r := RecordReader{Dir: dir, At: AfterRev(from - 1)}
	return r.UpTo(ctx, to, f)
}

// A RecordReader reads committed records in order. Each call of UpTo continues where the last one
// ended.
type RecordReader struct {
	Dir *vfs.Dir
	At  log.Position // after the last record for which f returned nil
	buf []byte       // the read buffer, kept between calls

	// Observe, if not nil, is told where each record is in the files, just before f gets that record.
	Observe func(*log.Piece)

	pinned map[engine.Rev]*pinnedSegment // read in place of the files, see PinnedLog
}

// AfterRev returns the position after a revision whose checksum and place in the files are unknown.
// It is a starting point for RecordReader.At.
func AfterRev(rev engine.Rev) log.Position { return log.Position{Rev: rev, NoSum: true} }

// UpTo calls f with the next records, up to and including revision to. It ends at the first error of f.
func (r *RecordReader) UpTo(ctx context.Context, to engine.Rev, f func(*log.Record) error) error {
	if r.At.Rev >= to {
		return nil
	}

	// A reader that follows the log usually needs only the segment where the last call ended. Try
	// that segment first, and list the others only if it does not reach the revision to.
	if r.At.Segment != 0 {
		if _, err := r.scan(ctx, []engine.Rev{r.At.Segment}, to, f); err != nil || r.At.Rev >= to {
			return err
		}
	}

	switch firsts, err := log.AllSegments(r.Dir); {
	case errors.Is(err, fs.ErrNotExist): // somebody has removed log/
		return r.missing()
	case err != nil:
		return err
	default:
		return cmp.Or(r.scan(ctx, firsts, to, f))
	}
}

// scan is UpTo for the segments that begin at the revisions in firsts. It keeps two kinds of errors
// apart: unread says why a record could not be read, and err is the error of f or ctx. At most one
// of them is set.
func (r *RecordReader) scan(ctx context.Context, firsts []engine.Rev, to engine.Rev, f func(*log.Record) error) (unread, err error) {
	in := log.Finder{Dir: r.Dir}
	open := func(first engine.Rev) (vfs.File, error) {
		if segment, ok := r.pinned[first]; ok {
			in.Folder = segment.folder
			return segment, nil
		}
		return in.Open(first)
	}

	l := log.NewScanner(open, firsts, r.At, &log.Position{Rev: to, NoSum: true})
	l.Buf = r.buf
	defer func() {
		l.Close()
		r.buf = l.Buf
	}()

	for {
		rec, err := l.Next()
		if rec == nil {
			return r.whyUnread(err, in.Folder), nil
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if r.Observe != nil {
			r.Observe(l.Piece(in.Folder))
		}
		if err := f(rec); err != nil {
			return nil, err
		}
		r.At = l.Position()
	}
}

// whyUnread translates the error of a log.Scanner that was reading in folder. It returns nil for
// nil.
func (r *RecordReader) whyUnread(err error, folder string) error {
	bad, isBad := errors.AsType[*log.BadPlace](err)
	switch {
	case isBad && !bad.Missing:
		return bad.Corrupt(folder)
	case isBad, errors.Is(err, fs.ErrNotExist):
		return r.missing()
	}
	return err
}

// missing returns the error for the next record if its segment is missing. Retention updates
// MANIFEST before it deletes a segment. So if MANIFEST says that the record is still kept, the
// segment has been lost, and the result is a *engine.CorruptError. Otherwise, or if MANIFEST cannot
// be read, the result wraps engine.ErrHistoryGone.
func (r *RecordReader) missing() error {
	from := r.At.Rev + 1
	man, err := manifest.Read(r.Dir)
	if err != nil || from < man.HistoryFrom {
		return fmt.Errorf("revision %d: %w", from, engine.ErrHistoryGone)
	}
	return &engine.CorruptError{File: log.HistoryDir, Rev: from, Reason: fmt.Sprintf("the segment with this revision is missing, though history is kept from revision %d", man.HistoryFrom)}
}

// VersionOf returns the version that an operation writes. Its value points into the record.
func VersionOf(r *log.Record, o *log.Operation) table.Version {
	return versionWithKey(r, o, table.AppendKey(make([]byte, 0, len(o.Family)+1+len(o.Key)), o.Family, o.Key))
}

// versionWithKey is VersionOf for a caller that has the internal key.
func versionWithKey(r *log.Record, o *log.Operation, ikey []byte) table.Version {
	v := table.Version{Key: ikey, Rev: r.Rev, Stamp: r.Stamp, Origin: r.Origin, Expires: o.Expires, Deleted: o.Op == log.OpDelete}
	if !v.Deleted {
		v.Value, v.Size = o.Value, len(o.Value)
	}
	return v
}

// WriteOf returns a version as a write, with copies of its slices.
func WriteOf(v *table.Version) engine.Write {
	family, key := table.SplitKey(v.Key)
	w := engine.Write{Family: string(family), Key: string(key), Delete: v.Deleted}
	if !v.Deleted {
		w.Value = append(make([]byte, 0, len(v.Value)), v.Value...)
	}
	if v.Expires != 0 {
		w.Expires = time.UnixMilli(v.Expires)
	}
	return w
}

// CopyVersion returns v with a copy of its value, which outlives the record or the table that v
// came from. It does not copy the key.
func CopyVersion(v table.Version) table.Version {
	if !v.Deleted {
		v.Value = append(make([]byte, 0, len(v.Value)), v.Value...)
	}
	return v
}
