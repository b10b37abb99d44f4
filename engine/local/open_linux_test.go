package local

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"

	"kvsh/engine/internal/fixture"
)

// However often others write, a DB that reads and writes between them opens no more files. It does not rely on the
// garbage collector for that.
func TestOpenFilesBesideOthers(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	db, other := mustOpen(t, dir, Options{}), mustOpen(t, dir, Options{})
	defer db.Close()
	defer other.Close()
	files := func() int {
		open, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			t.Skip("this system does not list open files: ", err)
		}
		return len(open)
	}
	var before int
	for i := range 60 {
		if i == 10 {
			before = files()
		}
		fixture.MustUpdate(t, other, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: "other"}})
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: "own"}})
		stateOf(t, db)
	}
	if after := files(); after > before {
		t.Errorf("after 50 writes of another DB, %d files are open, before %d", after, before)
	}
}
