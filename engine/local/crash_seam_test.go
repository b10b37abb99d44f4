//go:build crash

package local

import (
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/vfs/crashfs"
)

// These tests run by `make crash`, with a copy of tidwall/wal that calls
// package crashfs instead of package os.

// The log library makes the same calls on the file system in memory as on a real one. Otherwise the
// explorer would test something else.
func TestCrashSeam(t *testing.T) {
	mem := crashfs.Mount(crashfs.NewDisk())
	defer mem.Unmount()
	dir := filepath.Join(mem.Path(), "log")
	a, err := log.OpenAppender(dir, true, 64)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		if err := a.Append(engine.Rev(i+1), [][]byte{make([]byte, 40)}); err != nil {
			t.Fatal(err)
		}
	}
	var got []crashfs.Kind
	for _, o := range mem.History().Ops {
		got = append(got, o.Kind)
	}
	want := []crashfs.Kind{
		crashfs.OpMkdir, crashfs.OpCreate, // open
		crashfs.OpWrite, crashfs.OpSync, // append
		crashfs.OpWrite, crashfs.OpSync, crashfs.OpCreate, crashfs.OpSync, // append, which fills the segment
		crashfs.OpWrite, crashfs.OpSync,
	}
	if len(got) != len(want) {
		t.Fatalf("the library made the calls %v, want %v", got, want)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("the library made the calls %v, want %v", got, want)
		}
	}
}
