package local

import (
	"path/filepath"
	"runtime"
	"strconv"
	"testing"

	"kvsh/engine"
	"kvsh/scripts/testenv"
)

// import --batch 1 makes a load of each record, so a load must not allocate the buffers of a large
// one in advance.
func TestTinyLoadsAllocateLittle(t *testing.T) {
	const loads, maxBytesPerLoad = 200, 32 << 10
	db := openTest(t, filepath.Join(testenv.MemoryDir(t), "t.kv"), Options{})
	load := func(i int) {
		one := func(yield func(engine.Write, error) bool) {
			yield(engine.Write{Key: strconv.Itoa(i), Value: []byte("value")}, nil)
		}
		if result, err := db.Load(t.Context(), one, engine.Replace); err != nil || result.Added != 1 {
			t.Fatalf("Load of key %d = %+v, %v, want one added", i, result, err)
		}
	}
	load(-1) // This load creates the database.

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for i := range loads {
		load(i)
	}
	runtime.ReadMemStats(&after)
	if got := (after.TotalAlloc - before.TotalAlloc) / loads; got > maxBytesPerLoad {
		t.Errorf("a load of one key allocates %d bytes, want at most %d", got, maxBytesPerLoad)
	}
}
