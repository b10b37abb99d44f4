package local

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// A faultAppender counts the writes and syncs of the log library, which does not use FS, and lets
// some fail. A write may be done in part. After a failure, the library has the records in memory
// anyway.
type faultAppender struct {
	log.Appender
	s   *fixture.FaultFS
	dir string
}

func faultyAppenderOn(s *fixture.FaultFS) func(dir string, sync bool, segmentSize int64) (log.Appender, error) {
	return func(dir string, sync bool, segmentSize int64) (log.Appender, error) {
		var a log.Appender
		err := s.Change("open log", func() (err error) {
			a, err = appenderOn(s.FS)(dir, sync, segmentSize)
			return err
		})
		if err != nil {
			return nil, err
		}
		return &faultAppender{a, s, dir}, nil
	}
}

func (a *faultAppender) Append(first engine.Rev, records [][]byte) error {
	var all []byte
	for _, r := range records {
		all = log.AppendFrame(all, r)
	}
	_, err := a.s.Write("append", len(all), func(size int) (int, error) {
		if size == len(all) {
			return size, a.Appender.Append(first, records)
		}
		return size, a.short(all[:size])
	})
	if err != nil {
		return err
	}
	return a.s.Change("sync of an append", func() error { return nil })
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
	for p, want := range map[fixture.Part][3]int{fixture.PartNone: {}, fixture.PartByte: {0, 1, 1}, fixture.PartHalf: {0, 0, 5}, fixture.PartMost: {0, 0, 9}, fixture.PartAll: {0, 1, 10}} {
		if got := [3]int{p.Of(0), p.Of(1), p.Of(10)}; got != want {
			t.Errorf("part %d of 0, 1 and 10 bytes = %v, want %v", p, got, want)
		}
	}
}
