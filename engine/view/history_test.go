package view_test

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"kvsh/engine"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/log"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
	"kvsh/engine/view"
	"kvsh/scripts/search"
)

const livedCommits = 1000

// livedIn returns a database of small commits in many segments. The message of each commit is its revision.
func livedIn(t *testing.T, r *rand.Rand) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "t.kv")
	const large = 1 << 20
	sizes := testhook.Sizes{Segment: 8 << 10, Flush: large, MergeStep: large, Table: large, Keep: large}
	db := localtest.Open(t, path, localtest.WithSizes(local.Options{}, sizes))
	must(t, db.SetSetting(t.Context(), "fsync", "never"))
	for rev := 1; rev <= livedCommits; rev++ {
		must(t, db.Update(engine.WithMessage(t.Context(), fmt.Sprint(rev)), func(tx engine.Tx) error {
			for range 1 + r.IntN(3) {
				must(t, tx.Set(fmt.Sprint("k", r.IntN(50)), []byte(strings.Repeat("v", r.IntN(9)))))
			}
			return nil
		}))
	}
	must(t, db.Close())
	return path
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A filter hides neither a wanted transaction nor any damage, and invents no missing revisions.
func TestBackwardWithFilter(t *testing.T) {
	r := search.Rand(t)
	path := livedIn(t, r)
	dir := vfs.At(vfs.OS, path)
	find := func(from, to engine.Rev, mayWant view.Filter) (found []*view.Transaction) {
		must(t, view.Backward(t.Context(), dir, from, to, mayWant, func(tx *view.Transaction) error {
			if tx.Bad != "" || slices.ContainsFunc(tx.Writes, func(w engine.Write) bool { return w.Key == "k7" }) {
				found = append(found, tx.Clone())
			}
			return nil
		}))
		return found
	}
	isWanted := func(_ *log.Record, o *log.Operation) bool { return string(o.Key) == "k7" }
	if n := testing.AllocsPerRun(1, func() { find(0, 0, isWanted) }); n > 2*livedCommits {
		t.Errorf("a search of %d commits allocates %v times, want at most two per commit", livedCommits, n)
	}
	segments, _, err := log.List(dir)
	must(t, err)
	for round := range 40 {
		from := engine.Rev(r.IntN(livedCommits))
		for _, span := range [][2]engine.Rev{{0, 0}, {from, from + 300}} {
			if got, want := find(span[0], span[1], isWanted), find(span[0], span[1], nil); !reflect.DeepEqual(got, want) {
				t.Fatalf("round %d: Backward(%d) finds %d places with a filter, want the same %d as without", round, span, len(got), len(want))
			}
		}
		file := filepath.Join(path, segments[r.IntN(len(segments))].File())
		data, err := os.ReadFile(file)
		must(t, err)
		if at := r.IntN(len(data) + 1); round%8 == 7 || at == len(data) {
			data = data[:at]
		} else {
			data[at]++
		}
		must(t, os.WriteFile(file, data, 0o600))
	}
}

// Damage accounts only for the revisions up to the next intact transaction, even if a search does not want that transaction.
func TestBackwardReportsMissingEndAfterDamage(t *testing.T) {
	path := livedIn(t, search.Rand(t))
	dir := vfs.At(vfs.OS, path)
	segments, _, err := log.List(dir)
	must(t, err)
	for _, s := range segments[1:] {
		must(t, os.Remove(filepath.Join(path, s.File())))
	}
	file := filepath.Join(path, segments[0].File())
	data, err := os.ReadFile(file)
	must(t, err)
	data[len(data)/2]++
	must(t, os.WriteFile(file, data, 0o600))
	var damage []string
	nothing := func(*log.Record, *log.Operation) bool { return false }
	must(t, view.Backward(t.Context(), dir, 0, 0, nothing, func(tx *view.Transaction) error {
		if tx.Bad != "" {
			damage = append(damage, tx.Bad)
		}
		return nil
	}))
	if len(damage) != 2 {
		t.Errorf("Backward reports %q, want the missing revisions and the damaged record", damage)
	}
}

// A countingFS counts the listings of directories and the tables that are opened.
type countingFS struct {
	vfs.FS
	listings, tables atomic.Int64
}

func (c *countingFS) ReadDir(name string) ([]fs.DirEntry, error) {
	c.listings.Add(1)
	return c.FS.ReadDir(name)
}

func (c *countingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if filepath.Base(filepath.Dir(name)) == table.Dir {
		c.tables.Add(1)
	}
	return c.FS.OpenFile(name, flag, perm)
}

func TestCommitListsSegmentsOnce(t *testing.T) {
	fsys := &countingFS{FS: vfs.OS}
	db := localtest.Open(t, livedIn(t, search.Rand(t)), local.Options{FS: fsys})
	for rev := engine.Rev(livedCommits); rev > 0; rev-- {
		if c, err := db.Commit(t.Context(), rev); err != nil || c.Message != fmt.Sprint(rev) {
			t.Fatalf("Commit(%d) = %+v, %v, want its own message", rev, c, err)
		}
		if rev == livedCommits {
			fsys.listings.Store(0)
		}
	}
	if n := fsys.listings.Load(); n > 0 {
		t.Errorf("a walk through the commits lists directories %d more times, want 0", n)
	}
}

func TestLookupSkipsNewerTables(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t.kv")
	db := localtest.Open(t, path, local.Options{})
	for _, value := range []string{"old", "new"} {
		must(t, db.Update(t.Context(), func(tx engine.Tx) error { return tx.Set("k", []byte(value)) }))
		must(t, testhook.InternalsOf(db).Flush(t.Context()))
	}
	fsys := &countingFS{FS: vfs.OS}
	must(t, localtest.Open(t, path, local.Options{FS: fsys}).ViewAt(t.Context(), 1, func(tx engine.Tx) error {
		e, err := tx.Get("k")
		if n := fsys.tables.Load(); string(e.Value) != "old" || n != 1 {
			t.Errorf("Get at revision 1 = %q from %d tables, want the old value from one table", e.Value, n)
		}
		return err
	}))
}
