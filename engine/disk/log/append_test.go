package log

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
)

// Close relies on a private field of tidwall/wal. If this test fails after an upgrade of that library, adapt segmentFileOf.
func TestWALHasSegmentFile(t *testing.T) {
	dir := t.TempDir()
	a, err := OpenAppender(dir, false, 10)
	if err != nil {
		t.Fatalf("OpenAppender = %v", err)
	}
	field := a.(*walAppender).file.Addr().Interface().(**os.File)
	for rev := engine.Rev(1); rev <= 2; rev++ {
		if err := a.Append(rev, [][]byte{make([]byte, 20)}); err != nil { // fills a segment
			t.Fatal(err)
		}
		if want := filepath.Join(dir, SegmentName(rev+1)); *field == nil || (*field).Name() != want {
			t.Fatalf("the field sfile of wal.Log no longer holds the open segment, %s", want)
		}
	}
	file := *field
	if err := a.Close(); err != nil {
		t.Fatalf("Close = %v", err)
	}
	if _, err := file.Stat(); !errors.Is(err, os.ErrClosed) {
		t.Errorf("Stat of the segment after Close = %v, want os.ErrClosed", err)
	}
}

func TestSegmentFileOfOtherLayouts(t *testing.T) {
	for _, l := range []any{&struct{ File *os.File }{}, &struct{ sfile os.File }{sfile: os.File{}}} {
		if _, err := segmentFileOf(l); err == nil {
			t.Errorf("segmentFileOf(%T) succeeded, want an error", l)
		}
	}
}
