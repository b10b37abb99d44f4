//go:build crash

package local

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs/crashfs"
	"kvsh/scripts/search"
)

// On a full disk, Compact overwrites the manifests in place. It takes many readers for one to find both half written.
func TestCrashReadersOnFullDisk(t *testing.T) {
	x := newCrashExplorer(t, "fulldisk", crashFullDisk, search.Seed(t))
	x.race(x.whole(), 5000)
}

// race opens readers while a writer runs: the writer continues between any two calls of a reader,
// and even within its writes. Each reader must see a complete state that was the newest at some
// time since the reader began. The writer may be recovering the database after a crash.
func (x *crashExplorer) race(m *crashMoment, readers int) {
	for range readers {
		if x.over() {
			return
		}
		x.times.races++
		at := m.first + x.rand.IntN(len(m.history.Ops)-m.first+1)
		if err := x.raceFrom(m, at); err != nil {
			x.found++
			x.t.Errorf("KVSH_SEED=%d, workload %s: %sa reader that began after call %d: %v", x.seed, x.name, m.trail, at, err)
		}
	}
}

func (x *crashExplorer) raceFrom(m *crashMoment, at int) error {
	mem := crashfs.Mount(m.history.Base)
	defer mem.Unmount()
	for _, o := range m.history.Ops[:at] {
		mem.Play(o)
	}
	r := &racer{x: x, ops: m.history.Ops, mem: mem, at: at, speed: 1 + x.rand.IntN(6)}
	mem.BeforeRead = r.step
	now := m.model(at).now
	o := Options{
		ReadOnly: true, FS: mem, sizes: x.run.sizes, boot: crashBoot(int(m.boot)),
		Now: func() time.Time { return time.UnixMilli(now) },
	}
	db, err := Open(filepath.Join(mem.Path(), filepath.Base(x.run.dir)), o)
	if err != nil {
		if p := m.promise(at, false); (errors.Is(err, engine.ErrNoDatabase) && !p.born) || r.hurt(m, at, err) {
			return nil
		}
		return broken("Open from call %d to %d = %v", at, r.at, err)
	}
	defer db.Close()
	for i := range 4 {
		from := r.at
		if i == 3 {
			r.speed = 0 // the writer stops, so the reader must succeed now
		}
		var got fixture.State
		var rev engine.Rev
		err := fixture.Guarded(func() error { got, rev, err = fixture.Dump(db, engine.Newest); return err })
		if errors.Is(err, engine.ErrUnavailable) && i < 3 {
			continue // the writer was always faster, so the reader may try again
		}
		if r.hurt(m, from, err) || (r.exchanged && errors.Is(err, engine.ErrReplaced)) {
			return nil
		}
		if err != nil {
			return broken("read from call %d to %d: %v", from, r.at, err)
		}
		rev = modelRev(db, rev)

		// The reader may also see what is written while it reads.
		least, most := m.promise(from, false).least, m.promise(r.at, false).most
		if rev < least || rev > most {
			return broken("read from call %d to %d: revision %d, want %d to %d", from, r.at, rev, least, most)
		}
		if d := m.model(r.at).fits(got, rev); d != "" && m.model(from).fits(got, rev) != "" {
			return broken("read from call %d to %d: revision %d: %s", from, r.at, rev, d)
		}
	}
	return db.Close()
}

// A racer continues the calls of the writer each time that the reader calls the file system.
type racer struct {
	x     *crashExplorer
	ops   []crashfs.Op
	mem   *crashfs.FS
	at    int // how many calls of the writer were done
	done  int // how many bytes of the next write were done
	speed int // how many calls to do at once, at most

	exchanged bool // the database that the reader has open was replaced with a repaired one
}

// hurt reports whether an error says that the database is damaged, and it may be, because a repair
// had not finished at some point during the read.
func (r *racer) hurt(m *crashMoment, from int, err error) bool {
	if !errors.Is(err, engine.ErrDamaged) {
		return false
	}
	for at := from; at <= r.at; at++ {
		if m.promise(at, false).hurt {
			return true
		}
	}
	return false
}

func (r *racer) step() {
	for range r.x.rand.IntN(r.speed + 1) {
		if r.at == len(r.ops) {
			return
		}
		o := r.ops[r.at]
		if o.Kind == crashfs.OpWrite && r.done == 0 && r.x.rand.IntN(4) == 0 {
			r.done = 1 + r.x.rand.IntN(len(o.Data))
			o.Data = o.Data[:r.done]
			r.mem.Play(o)
			return
		}
		r.mem.Play(o)
		r.at, r.done = r.at+1, 0
		r.exchanged = r.exchanged || o.Kind == crashfs.OpExchange
	}
}
