//go:build crash

package local

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
	"kvsh/engine/vfs/crashfs"
)

// crashBoot returns the boot id of the n-th start of the machine.
func crashBoot(n int) vfs.BootID { return vfs.BootID{0: 'b', 15: byte(n + 1)} }

// A crashRun runs one workload on a file system in memory. It records what was promised at which
// time. A time is the number of calls of the file system so far.
type crashRun struct {
	t     *testing.T
	fs    *crashfs.FS
	dir   string // the database to check
	clock *fixture.Clock
	sizes sizes
	relax bool // fsync is not "always", so a power failure may lose acknowledged commits

	mu      sync.Mutex
	model   *fixture.Model
	begun   []crashEvent // when each revision was begun
	acked   []crashEvent // when each revision was acknowledged
	durable []crashEvent // when each revision became durable, if relax is set
	born    int          // when the creation of the database was acknowledged; -1: never
	files   []crashFile  // snapshots
	history *crashfs.History
	first   engine.Rev // the database was restored, and has no earlier states
	taken   []crashTaken
	hurt    [2]int                                 // the times between which the database may be damaged
	remake  func(mem *crashfs.FS, o Options) error // creates the database again after a crash; may be nil
}

// A crashTaken is a write that failed and was removed from the log. Between two times a crash may
// leave it there as its revision, but not later.
type crashTaken struct {
	from, to int
	rev      engine.Rev
	writes   map[string]*fixture.Cell
}

// A crashEvent says at which time a revision was reached.
type crashEvent struct {
	at  int
	rev engine.Rev
}

// A crashFile is a file that is complete as soon as it has its name.
type crashFile struct {
	path   string
	at     int // when it was acknowledged
	verify func(fsys vfs.FS, path string) error
}

func newCrashRun(t *testing.T) *crashRun {
	s := lawSizes
	s.loadMemory = 4 << 10
	c := &crashRun{
		t: t, fs: crashfs.Mount(crashfs.NewDisk()), clock: fixture.NewClock(), sizes: s,
		model: fixture.NewModel(), born: -1,
	}
	c.dir = filepath.Join(c.fs.Path(), "a.kv")
	return c
}

// options returns the options for another process.
func (c *crashRun) options() Options {
	return Options{Wait: -1, FS: c.fs, openAppender: log.OpenAppender, Now: c.clock.Now, Author: "w", sizes: c.sizes, boot: crashBoot(0)}
}

func (c *crashRun) open() *DB {
	db, err := Open(c.dir, c.options())
	if err != nil {
		c.t.Fatalf("Open = %v", err)
	}
	return db
}

// must ends the test if a step fails that must succeed.
func (c *crashRun) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("%v", err)
	}
}

// begin records that the next revision is being written.
func (c *crashRun) begin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clock.Ms++
	c.begun = append(c.begun, crashEvent{c.fs.Ops(), c.model.Rev() + 1})
}

// ack records the result of a write.
func (c *crashRun) ack(writes map[string]*fixture.Cell, rev engine.Rev, err error) {
	c.t.Helper()
	c.must(err)
	c.mu.Lock()
	defer c.mu.Unlock()
	if want := c.model.Rev() + 1; rev != want {
		c.t.Fatalf("committed revision %d, want %d", rev, want)
	}
	c.model.Made(writes, c.clock.Now())
	e := crashEvent{c.fs.Ops(), rev}
	c.acked = append(c.acked, e)
	if !c.relax {
		c.durable = append(c.durable, e)
	}
	c.bornNow()
}

func (c *crashRun) bornNow() {
	if c.born < 0 {
		c.born = c.fs.Ops()
	}
}

// refuse records that a write failed and was removed from the log.
func (c *crashRun) refuse(writes map[string]*fixture.Cell, err error) {
	c.t.Helper()
	if err == nil || errors.Is(err, engine.ErrUnknownOutcome) {
		c.t.Fatalf("a write with a fault = %v, want not committed", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	last := len(c.begun) - 1
	c.taken = append(c.taken, crashTaken{c.begun[last].at, c.fs.Ops(), c.begun[last].rev, writes})
	c.begun = c.begun[:last]
}

// at returns what each revision of the database has, if a crash comes after so many calls.
func (c *crashRun) at(at int) *crashModel {
	m := &crashModel{states: c.model.States, now: c.clock.Ms}
	for _, k := range c.taken {
		if k.from <= at && at < k.to {
			m = m.with(k.rev-1, k.writes)
		}
	}
	return m
}

// flushed records that everything committed so far is durable, whatever the setting fsync is.
func (c *crashRun) flushed() {
	c.durable = append(c.durable, crashEvent{c.fs.Ops(), c.model.Rev()})
}

func (c *crashRun) write(db *DB, writes map[string]*fixture.Cell) {
	c.t.Helper()
	c.begin()
	rev, err := fixture.UpdateAll(db, writes)
	c.ack(writes, modelRev(db, rev), err)
}

// modelRev returns the number that the model has for a revision of db. The model counts neither a
// fork nor the revisions that it skips.
func modelRev(db *DB, rev engine.Rev) engine.Rev {
	if rev < engine.MinFork {
		return rev
	}
	man, err := manifest.Read(db.dir)
	if err != nil {
		return rev
	}
	counted := rev
	for _, fork := range man.Forks() {
		if fork.Rev <= rev {
			counted -= fork.Rev - fork.Previous
		}
	}
	return counted
}

func (c *crashRun) load(db *DB, writes map[string]*fixture.Cell) {
	c.t.Helper()
	c.begin()
	res, err := db.Load(context.Background(), itemsOf(writes, slices.Collect(maps.Keys(writes))), engine.Replace)
	c.ack(writes, res.Rev, err)
}

// loadInOrder is like load, with the items in the order of their keys.
func (c *crashRun) loadInOrder(db *DB, writes map[string]*fixture.Cell) {
	c.t.Helper()
	c.begin()
	res, err := db.Load(context.Background(), itemsOf(writes, slices.Sorted(maps.Keys(writes))), engine.Replace)
	c.ack(writes, res.Rev, err)
}

// appears records that a file was acknowledged.
func (c *crashRun) appears(path string, verify func(fsys vfs.FS, path string) error) {
	c.files = append(c.files, crashFile{path, c.fs.Ops(), verify})
}

// newest returns the highest revision of the events up to a time.
func newest(events []crashEvent, at int) (rev engine.Rev) {
	for _, e := range events {
		if e.at <= at {
			rev = max(rev, e.rev)
		}
	}
	return rev
}

// A crashPromise says what a recovery may find.
type crashPromise struct {
	least, most engine.Rev // the newest revision must be in this range
	born        bool       // there must be a database
	hurt        bool       // the database may be damaged, because the repair has not finished
}

// promise returns what must hold after a crash that comes after so many calls. power says that it
// is a power failure.
func (c *crashRun) promise(at int, power bool) crashPromise {
	p := crashPromise{least: newest(c.acked, at), most: max(newest(c.begun, at), c.first), born: c.born >= 0 && at >= c.born}
	p.hurt = at >= c.hurt[0] && at < c.hurt[1]
	if power {
		p.least = newest(c.durable, at)
	}
	for _, k := range c.taken {
		if k.from <= at && at < k.to {
			p.most = max(p.most, k.rev)
		}
	}
	p.least = max(p.least, c.first)
	return p
}

// errCrash says that a promise was broken.
var errCrash = errors.New("promise broken")

func broken(format string, args ...any) error {
	return fmt.Errorf("%w: %w", errCrash, fmt.Errorf(format, args...))
}

// A crashModel has the expected content of each revision after some crashes and recoveries.
type crashModel struct {
	states []fixture.State
	now    int64 // the time of all readers, in Unix milliseconds

	// killed, if not nil, has another possible content of the newest revision and of later ones.
	killed *crashModel
}

// with returns the model after a write that follows revision rev.
func (m *crashModel) with(rev engine.Rev, writes map[string]*fixture.Cell) *crashModel {
	states := append([]fixture.State(nil), m.states[:rev+1]...)
	return &crashModel{states: append(states, fixture.Merged(states[rev], writes)), now: m.now}
}

// fits returns how the content that was read differs from a revision, or "".
func (m *crashModel) fits(got fixture.State, rev engine.Rev) string {
	if int(rev) >= len(m.states) {
		return fmt.Sprintf("revision %d was never begun", rev)
	}
	want := m.states[rev]
	for _, cell := range want {
		if cell.Expires != 0 && cell.Expires <= m.now {
			want = want.At(m.now)
			break
		}
	}
	if maps.Equal(got, want) {
		return ""
	}
	return fixture.Differ(got, want)
}
