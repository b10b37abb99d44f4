package table

import (
	"fmt"
	"path/filepath"
	"runtime"
	"testing"

	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// An import keeps the writers of all its tables until it commits, so their memory would grow with its size.
func TestFinishedWriterKeepsNoBuffers(t *testing.T) {
	const tables, mostPerTable = 16, 32 << 10
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	dir, vs := t.TempDir(), largeVersions(search.Rand(t), 4, 300<<10)
	before := heap()
	for i := range tables {
		w, err := NewWriter(vfs.OS, filepath.Join(dir, fmt.Sprint(i)), smallTable)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(w.Abort)
		for i := range vs {
			_ = w.Add(&vs[i]) // Finish returns any error
		}
		if _, err := w.Finish(); err != nil {
			t.Fatal(err)
		}
	}
	if kept := (heap() - before) / tables; kept > mostPerTable {
		t.Errorf("a finished writer keeps %d bytes, want at most %d", kept, mostPerTable)
	}
	runtime.KeepAlive(vs)
}
