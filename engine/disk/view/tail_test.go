package view_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/local"
	"kvsh/scripts/search"
)

// A read gets the same answer from the tail as from a table, whatever was read before it.
func TestTailAnswersLikeTables(t *testing.T) {
	r := search.Rand(t)
	path, flushedPath := livedIn(t, r), filepath.Join(t.TempDir(), "flushed.kv")
	must(t, os.CopyFS(flushedPath, os.DirFS(path)))
	flushed := localtest.Open(t, flushedPath, local.Options{})
	defer flushed.Close()
	must(t, flushed.Flush(t.Context()))
	read := func(db *local.DB, at engine.Rev, keys engine.Range) string {
		var found strings.Builder
		must(t, db.ViewAt(t.Context(), at, func(tx engine.Tx) error {
			for e, err := range tx.Scan(keys) {
				fmt.Fprintln(&found, e.Key, e.Value, e.Size, e.Rev, e.Stamp, e.Origin, err)
			}
			e, err := tx.Get("k7")
			fmt.Fprintln(&found, e.Value, e.Rev, err)
			return nil
		}))
		return found.String()
	}
	for range 40 {
		db := localtest.Open(t, path, local.Options{ReadOnly: true})
		for range view.MaxPasses {
			at := engine.Rev(livedCommits >> r.IntN(2))
			keys := engine.Range{Prefix: []string{"", "", "k1", "k2"}[r.IntN(4)], KeysOnly: r.IntN(2) == 0, Reverse: r.IntN(2) == 0}
			if r.IntN(4) == 0 {
				keys.Match = func(key []byte) bool { return bytes.HasSuffix(key, []byte("3")) }
			}
			if got, want := read(db, at, keys), read(flushed, at, keys); got != want {
				t.Fatalf("Scan(%+v) at revision %d =\n%swant\n%s", keys, at, got, want)
			}
		}
		must(t, db.Close())
	}
}

func TestScanOfTailAllocatesLittle(t *testing.T) {
	path := livedIn(t, search.Rand(t))
	allocations := testing.AllocsPerRun(1, func() {
		db := localtest.Open(t, path, local.Options{ReadOnly: true})
		defer db.Close()
		must(t, db.View(t.Context(), func(tx engine.Tx) error {
			_, err := tx.Count(engine.Range{})
			return err
		}))
	})
	if allocations > livedCommits {
		t.Errorf("a count allocates %v times, want less than once for each of %d commits", allocations, livedCommits)
	}
}
