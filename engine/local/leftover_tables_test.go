package local

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"

	"golang.org/x/sys/unix"
)

// If an older copy is put over a database, the newer state's table ends up in quarantine/, even if
// it is the only trace, and later commits have reused its revisions. A table that merely repeats the
// log, as a killed flush leaves one, is deleted.
func TestLeftoverTables(t *testing.T) {
	flush := func(commits int) func(*DB) error {
		return func(db *DB) error {
			for range commits {
				fixture.Update(t, db, fixture.SetKey("newer"))
			}
			return db.Flush(t.Context())
		}
	}
	load := func(db *DB) error {
		_, err := db.Load(t.Context(), func(yield func(engine.Write, error) bool) {
			for i := 0; i < 100 && yield(engine.Write{Key: fmt.Sprint(i), Value: []byte("imported")}, nil); i++ {
			}
		}, engine.Replace)
		return err
	}

	for name, c := range map[string]struct {
		write           func(*DB) error
		laterCommits    int
		wantQuarantined int
	}{
		"one commit":        {flush(1), 0, 1},
		"three commits":     {flush(3), 0, 1},
		"reused revisions":  {flush(3), 5, 1},
		"an import":         {load, 0, 1},
		"an earlier import": {load, 5, 1},
		"no newer commit":   {flush(0), 5, 0},
	} {
		clock := fixture.NewClock()
		o := Options{Now: clock.Now, sizes: defaultSizes}
		o.sizes.smallLoad = 100
		dir := fixture.Dir(t)
		path, saved := filepath.Join(dir, "a.kv"), filepath.Join(dir, "copy.kv")
		db := openTest(t, path, o)
		fixture.Update(t, db, fixture.SetKey("old"))
		fixture.CopyTree(t, saved, path)
		err := errors.Join(c.write(db), db.Close(),
			os.RemoveAll(filepath.Join(path, log.Dir)), os.RemoveAll(filepath.Join(path, log.HistoryDir)))
		if err != nil {
			t.Fatal(err)
		}
		awaitNewCtime(t, dir)
		copyOver(t, saved, path)

		// Each commit has its own DB, like a command. A longer session looks for leftovers itself.
		clock.Ms += time.Minute.Milliseconds()
		for range c.laterCommits {
			db := openTest(t, path, o)
			fixture.Update(t, db, fixture.SetKey("later"))
			db.Close()
		}
		if err := openTest(t, path, o).Compact(t.Context(), CompactOptions{}); err != nil {
			t.Fatal(err)
		}
		kept, _ := filepath.Glob(filepath.Join(path, manifest.QuarantineDir, "*"+table.Suffix))
		if len(kept) != c.wantQuarantined {
			t.Errorf("%s: quarantine/ has the tables %q, want %d", name, kept, c.wantQuarantined)
		}
	}
}

// awaitNewCtime returns once the file system's coarse clock has advanced.
func awaitNewCtime(t *testing.T, dir string) {
	touch := func() int64 {
		var stat unix.Stat_t
		path := filepath.Join(dir, "clock")
		if err := errors.Join(os.WriteFile(path, []byte("x"), 0o600), unix.Stat(path, &stat)); err != nil {
			t.Fatal(err)
		}
		return stat.Ctim.Nano()
	}
	for start := touch(); touch() == start; {
	}
}
