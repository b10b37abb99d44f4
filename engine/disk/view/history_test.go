package view_test

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/vfs"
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

// useProcessors sets GOMAXPROCS until the test ends.
func useProcessors(t *testing.T, n int) {
	before := runtime.GOMAXPROCS(n)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

// Transactions and damage come in the same order with any number of processors.
func TestBackwardOnAnyProcessors(t *testing.T) {
	r := search.Rand(t)
	path := livedIn(t, r)
	dir := vfs.At(vfs.OS, path)
	segments, _, err := log.List(dir)
	must(t, err)
	for damaged, i := range r.Perm(len(segments))[:6] {
		from := engine.Rev(r.IntN(livedCommits / 2))
		for _, span := range [][2]engine.Rev{{0, 0}, {from, from + livedCommits/2}} {
			var want []*view.Transaction
			for _, processors := range []int{1, 2, 32} {
				useProcessors(t, processors)
				var got []*view.Transaction
				must(t, view.Backward(t.Context(), dir, span[0], span[1], nil, func(tx *view.Transaction) error {
					got = append(got, tx.Clone())
					return nil
				}))
				if processors == 1 {
					want = got
				}
				if !reflect.DeepEqual(got, want) {
					t.Fatalf("%d damaged segments: Backward(%d) differs between %d processors and one", damaged, span, processors)
				}
			}
		}
		file := filepath.Join(path, segments[i].File())
		if damaged%3 == 2 {
			must(t, os.Remove(file))
		} else {
			spoil(t, file, r)
		}
	}
}

// spoil changes a random byte of a file, unless it is empty.
func spoil(t *testing.T, file string, r *rand.Rand) {
	data, err := os.ReadFile(file)
	must(t, err)
	if len(data) > 0 {
		data[r.IntN(len(data))]++
	}
	must(t, os.WriteFile(file, data, 0o600))
}

// A segmentFS counts the segments that are opened and closed.
type segmentFS struct {
	vfs.FS
	opened, closed atomic.Int64
}

type countedSegment struct {
	vfs.File
	closed *atomic.Int64
}

func (s *segmentFS) Open(name string) (vfs.File, error) { return s.OpenFile(name, os.O_RDONLY, 0) }

func (s *segmentFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.FS.OpenFile(name, flag, perm)
	if _, isSegment := log.ParseSegmentName(filepath.Base(name)); !isSegment || err != nil {
		return f, err
	}
	s.opened.Add(1)
	return countedSegment{f, &s.closed}, nil
}

func (f countedSegment) Close() error {
	f.closed.Add(1)
	return f.File.Close()
}

// A caller that stops in its nth segment has paid for 2n-1, and Backward closes them all.
func TestBackwardReadsLittleAhead(t *testing.T) {
	useProcessors(t, 32)
	path := livedIn(t, search.Rand(t))
	const to = livedCommits - 1 // leaves out an empty segment at the end
	for wanted := 1; wanted <= 4; wanted++ {
		fsys := &segmentFS{FS: vfs.OS}
		files := make(map[string]bool)
		err := view.Backward(t.Context(), vfs.At(fsys, path), 0, to, nil, func(tx *view.Transaction) error {
			files[tx.File] = true
			if len(files) == wanted {
				return io.EOF
			}
			return nil
		})
		closed, opened := fsys.closed.Load(), fsys.opened.Load()
		if want := int64(2*wanted - 1); err != io.EOF || opened != want || closed != want {
			t.Errorf("Backward for %d segments = %v, opens %d and closes %d, want %d", wanted, err, opened, closed, want)
		}
	}
}

// While the caller has a large segment, no other large one has been read.
func TestBackwardTakesLargeSegmentsInTurn(t *testing.T) {
	const commits = 6
	useProcessors(t, 32)
	path := filepath.Join(t.TempDir(), "t.kv")
	db := localtest.Open(t, path, local.Options{})
	for i := range commits {
		must(t, db.Update(t.Context(), func(tx engine.Tx) error {
			return tx.Set("k", bytes.Repeat([]byte{byte(i)}, 3*log.SegmentSize))
		}))
	}
	must(t, db.Close())
	for wanted := 1; wanted <= commits; wanted++ {
		fsys := &segmentFS{FS: vfs.OS}
		err := view.Backward(t.Context(), vfs.At(fsys, path), 0, commits, nil, func(tx *view.Transaction) error {
			if got := tx.Writes[0].Value[0]; got != byte(tx.Rev-1) {
				t.Errorf("revision %d has the value of revision %d", tx.Rev, got+1)
			}
			if int(tx.Rev) == commits+1-wanted {
				return io.EOF
			}
			return nil
		})
		if opened := fsys.opened.Load(); err != io.EOF || opened != int64(wanted) {
			t.Errorf("Backward for %d large segments = %v, and opens %d", wanted, err, opened)
		}
	}
}

func TestBackwardPassesOnPanicOfFilter(t *testing.T) {
	useProcessors(t, 8)
	dir := vfs.At(vfs.OS, livedIn(t, search.Rand(t)))
	defer func() {
		if got := recover(); got != "mine" {
			t.Errorf("Backward panics with %v, want the panic of the filter", got)
		}
	}()
	filter := func(r *log.Record, _ *log.Operation) bool {
		if r.Rev < livedCommits/2 {
			panic("mine")
		}
		return true
	}
	must(t, view.Backward(t.Context(), dir, 0, 0, filter, func(*view.Transaction) error { return nil }))
}

// A walk backward, which reads ahead, finds the same commits and damage as a walk forward. It opens
// a segment at most twice, and leaves none open.
func TestCommitInBothDirections(t *testing.T) {
	useProcessors(t, 8)
	r := search.Rand(t)
	path := livedIn(t, r)
	db := localtest.Open(t, path, local.Options{})
	must(t, db.Flush(t.Context()))
	must(t, db.Close())
	segments, _, err := log.List(vfs.At(vfs.OS, path))
	must(t, err)
	for _, isDamaged := range []bool{false, true} {
		if isDamaged {
			spoil(t, filepath.Join(path, segments[3].File()), r)
		}
		fsys := &segmentFS{FS: vfs.OS}
		db := localtest.Open(t, path, local.Options{FS: fsys, ReadOnly: true})
		describe := func(rev engine.Rev) string {
			c, err := db.Commit(t.Context(), rev)
			return fmt.Sprint(c.Rev, c.Stamp, c.Author, c.Message, err)
		}
		var backward [livedCommits + 1]string
		for rev := engine.Rev(livedCommits); rev > 0; rev-- {
			backward[rev] = describe(rev)
		}
		if opened := fsys.opened.Load(); !isDamaged && opened > int64(2*len(segments)) {
			t.Errorf("a walk through %d segments opens %d", len(segments), opened)
		}
		for rev := engine.Rev(1); rev <= livedCommits; rev++ {
			if want := describe(rev); backward[rev] != want {
				t.Fatalf("Commit(%d) = %s in a walk backward, want %s", rev, backward[rev], want)
			}
		}
		for rev := engine.Rev(livedCommits); rev > livedCommits*3/4; rev-- { // ends while it reads ahead
			describe(rev)
		}
		must(t, db.Close())
		if closed, opened := fsys.closed.Load(), fsys.opened.Load(); closed != opened {
			t.Errorf("Close leaves %d segments open", opened-closed)
		}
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
