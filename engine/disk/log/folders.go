package log

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A segment is written in log/. Once the tables have all of its records, a flush moves it to
// history/. Readers take no lock, so that can happen at any time, but no segment ever moves back.

// noFolder is the folder of a segment that is directly in the directory given to List.
const noFolder = ""

// A Segment is a file of the log, in log/ or history/.
type Segment struct {
	Folder string     // Dir or HistoryDir, or empty if the segment is directly in the directory
	First  engine.Rev // the revision of its first record
	Next   engine.Rev // the first revision of the next segment, or 0 if this is the last
}

// File returns the path of the segment below the directory of the database.
func (s *Segment) File() string {
	if s.Folder == noFolder {
		return SegmentName(s.First)
	}
	return s.Folder + "/" + SegmentName(s.First)
}

func (s *Segment) isLast() bool { return s.Next == 0 }

// List returns the segments in history/ and log/ of a database, sorted by revision, and the
// paths of all other files in these folders. If dir has no such folders, List returns the
// segments in dir itself.
func List(dir *vfs.Dir) (segments []*Segment, foreign []string, err error) {
	// Read log/ first. If a segment moves to history/ meanwhile, it is then found twice, and not
	// missed.
	hasFolder := false
	for _, folder := range []string{Dir, HistoryDir} {
		firsts, otherNames, err := ListSegments(dir, folder)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		hasFolder = true
		segments = appendSegments(segments, folder, firsts)
		for _, name := range otherNames {
			foreign = append(foreign, folder+"/"+name)
		}
	}

	if !hasFolder {
		firsts, _, err := ListSegments(dir, noFolder)
		if err != nil {
			return nil, nil, err
		}
		segments = appendSegments(segments, noFolder, firsts)
	}

	slices.SortStableFunc(segments, func(a, b *Segment) int { return cmp.Compare(a.First, b.First) })
	segments = dropMoved(dir, segments)
	for i := 1; i < len(segments); i++ {
		segments[i-1].Next = segments[i].First
	}
	return segments, foreign, nil
}

func appendSegments(segments []*Segment, folder string, firsts []engine.Rev) []*Segment {
	for _, first := range firsts {
		segments = append(segments, &Segment{Folder: folder, First: first})
	}
	return segments
}

// dropMoved keeps only the copy in history/ of a segment that was found in both folders. If the
// copy in log/ has other contents, it keeps both, so that the caller of List reports the damage.
func dropMoved(dir *vfs.Dir, segments []*Segment) []*Segment {
	inHistory := make(map[engine.Rev]bool)
	for _, s := range segments {
		if s.Folder == HistoryDir {
			inHistory[s.First] = true
		}
	}
	return slices.DeleteFunc(segments, func(s *Segment) bool {
		isDuplicate := s.Folder == Dir && inHistory[s.First]
		return isDuplicate && hasMoved(dir, s)
	})
}

// hasMoved reports whether a segment that was found in log/ and in history/ is complete in
// history/. That happens if the segment moved while List was reading the folders. It also happens
// on a file system without a journal, where a power failure during a move can leave both names,
// and if a database is copied over an older copy of itself. Then log/ has the older segment.
func hasMoved(dir *vfs.Dir, s *Segment) bool {
	inLog, err := ReadSegmentFrom(dir, s.File(), 0)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	inHistory, err := ReadSegmentFrom(dir, ospath.Join(HistoryDir, SegmentName(s.First)), 0)
	return err == nil && bytes.HasPrefix(inHistory, inLog)
}

// SegmentsIn returns a function that opens the segments of one folder, for NewScanner.
func SegmentsIn(fsys vfs.FS, folder string) func(engine.Rev) (vfs.File, error) {
	return func(first engine.Rev) (vfs.File, error) { return fsys.Open(ospath.Join(folder, SegmentName(first))) }
}

// A Finder opens segments in whichever folder they are, even while a flush moves them.
type Finder struct {
	Dir    *vfs.Dir
	Folder string // where the last segment was: Dir or HistoryDir
}

// Open opens a segment, for NewScanner. fs.ErrNotExist means that it was deleted, because its
// history is no longer kept, or that it is lost.
func (f *Finder) Open(first engine.Rev) (vfs.File, error) {
	f.Folder = f.folderOf(first)
	return f.open(first)
}

// folderOf returns the folder in which to look for a segment.
func (f *Finder) folderOf(first engine.Rev) string {
	name := SegmentName(first)
	inHistory, err := f.Dir.Stat(ospath.Join(HistoryDir, name))
	if err != nil {
		return Dir
	}

	// If the segment is in log/ too, somebody has copied the database over an older copy of itself.
	// The longer file is complete.
	inLog, err := f.Dir.Stat(ospath.Join(Dir, name))
	if err != nil || inLog.Size() < inHistory.Size() {
		return HistoryDir
	}
	return Dir
}

// open opens a segment that was in f.Folder a moment ago, and updates f.Folder if it has moved.
func (f *Finder) open(first engine.Rev) (vfs.File, error) {
	file, err := f.Dir.Open(ospath.Join(f.Folder, SegmentName(first)))
	if errors.Is(err, fs.ErrNotExist) && f.Folder == Dir {
		f.Folder = HistoryDir
		return f.open(first)
	}
	return file, err
}
