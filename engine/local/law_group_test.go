package local

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
	"kvsh/scripts/search"
)

// A groupAppender lets writes fail at random: before anything is written, in the middle, or when
// the sync fails.
type groupAppender struct {
	log.Appender
	t *groupFault
	f *faultAppender // writes a part of the bytes
}

type groupFault struct {
	mu     sync.Mutex
	draw   func(n int) int
	shared int // how many failed writes had several transactions
}

// enough reports whether there were enough failed writes with several transactions.
func (g *groupFault) enough() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.shared >= 10
}

func (a *groupAppender) Append(first engine.Rev, records [][]byte) error {
	a.t.mu.Lock()
	how := a.t.draw(12)
	if how < 4 && len(records) > 1 {
		a.t.shared++
	}
	a.t.mu.Unlock()
	var all []byte
	for _, r := range records {
		all = log.AppendFrame(all, r)
	}
	switch how {
	case 0:
		return fixture.ErrFault
	case 1:
		return errors.Join(fixture.ErrFault, a.f.short(all[:len(all)-1]))
	case 2:
		return errors.Join(fixture.ErrFault, a.f.short(all[:len(all)/2]))
	case 3:
		return errors.Join(fixture.ErrFault, a.Appender.Append(first, records))
	}
	return a.Appender.Append(first, records)
}

// If transactions share a write and it fails, all of them fail. Each counter has the number of
// increments that were committed. Every transaction sees the earlier ones, and none that has
// failed.
func TestLawGroupFaults(t *testing.T) {
	r := lawRand(t)
	dir := filepath.Join(fixture.Dir(t), "g.kv")
	fault := &groupFault{draw: r.IntN}
	// On a slow disk, the transactions may wait for each other for a long time.
	o := Options{Wait: 10 * time.Minute, sizes: lawSizes}
	o.openAppender = func(dir string, sync bool, segmentSize int64) (log.Appender, error) {
		a, err := log.OpenAppender(dir, sync, segmentSize)
		return &groupAppender{a, fault, &faultAppender{dir: dir}}, err
	}
	dbs := []*DB{mustOpen(t, dir, o), mustOpen(t, dir, o)}
	defer dbs[0].Close()
	defer dbs[1].Close()
	const workers = 8
	var committed, failed [workers]int
	var group sync.WaitGroup
	end := time.Now().Add(search.Budget(t))
	for w := range workers {
		group.Go(func() {
			own := fmt.Sprint("own", w)
			// The scheduler decides how many transactions share a write.
			for n := 0; n < 300 || time.Now().Before(end) || (n < 10_000 && !fault.enough()); n++ {
				err := dbs[w%2].Update(t.Context(), func(tx engine.Tx) error {
					for _, key := range []string{own, "all"} {
						n := 0
						e, err := tx.Get(key)
						if err == nil {
							n, err = strconv.Atoi(string(e.Value))
						}
						if err != nil && !errors.Is(err, engine.ErrNotFound) {
							return err
						}
						if key == own && n != committed[w] {
							t.Errorf("%s is at %d in a transaction, %d additions were committed", own, n, committed[w])
						}
						if err := tx.Set(key, []byte(strconv.Itoa(n+1))); err != nil {
							return err
						}
					}
					return nil
				})
				switch {
				case err == nil:
					committed[w]++
				case errors.Is(err, fixture.ErrFault) && !errors.Is(err, engine.ErrUnknownOutcome):
					failed[w]++
				default:
					t.Errorf("Update = %v", err)
					return
				}
			}
		})
	}
	group.Wait()
	db := mustOpen(t, dir, Options{MustExist: true, sizes: lawSizes})
	defer db.Close()
	got, _, err := fixture.Dump(db, engine.Newest)
	if err != nil {
		t.Fatal(err)
	}
	all, bad := 0, 0
	for w := range workers {
		all, bad = all+committed[w], bad+failed[w]
		if v := got[fixture.UserKey(fmt.Sprint("own", w))].Value; v != strconv.Itoa(committed[w]) {
			t.Errorf("own%d = %s, %d additions were committed", w, v, committed[w])
		}
	}
	if v := got[fixture.UserKey("all")].Value; v != strconv.Itoa(all) {
		t.Errorf("all = %s, %d additions were committed", v, all)
	}
	if bad == 0 || !fault.enough() {
		t.Errorf("%d failed, %d writes of several among them", bad, fault.shared)
	}
	t.Logf("%d committed, %d not; %d failed writes of several", all, bad, fault.shared)
}

// A load with Keep does not replace or lose what others write meanwhile. In the end the database
// has as many keys as were added, less those that were deleted.
func TestLawLoadBesideWrites(t *testing.T) {
	r := lawRand(t)
	seed := r.Uint64()
	dir := filepath.Join(fixture.Dir(t), "l.kv")
	o := Options{Wait: 10 * time.Minute, sizes: lawSizes} // a slow disk may take long
	const keys = 60
	key := func(i int) string { return fmt.Sprintf("k%02d", i) }
	dbs := []*DB{mustOpen(t, dir, o), mustOpen(t, dir, o)}
	defer dbs[0].Close()
	defer dbs[1].Close()
	var loaded, toggled int64
	done := make(chan struct{})
	loads := search.Steps(t, 100)
	var group sync.WaitGroup
	group.Go(func() {
		defer close(done)
		for range loads {
			res, err := dbs[0].Load(t.Context(), func(yield func(engine.Write, error) bool) {
				for i := range keys {
					if !yield(engine.Write{Key: key(i), Value: []byte("loaded")}, nil) {
						return
					}
				}
			}, engine.Keep)
			if err != nil || res.Added+res.Kept != keys {
				t.Errorf("Load = %+v, %v, want %d keys", res, err, keys)
				return
			}
			loaded += res.Added
		}
	})
	group.Go(func() {
		r := rand.New(rand.NewPCG(seed, 2))
		for {
			select {
			case <-done:
				return
			default:
			}
			var change int64
			k := key(r.IntN(keys))
			err := dbs[1].Update(t.Context(), func(tx engine.Tx) error {
				_, err := tx.Get(k)
				if errors.Is(err, engine.ErrNotFound) {
					change = 1
					return tx.Set(k, []byte("toggled"))
				}
				change = -1
				return errors.Join(err, tx.Delete(k))
			})
			if err != nil {
				t.Errorf("Update: %v", err)
				return
			}
			toggled += change
		}
	})
	group.Wait()
	db := mustOpen(t, dir, Options{MustExist: true, sizes: lawSizes})
	defer db.Close()
	got, rev, err := fixture.Dump(db, engine.Newest)
	if err != nil || int64(len(got)) != loaded+toggled {
		t.Errorf("%d keys are there, %v, want %d added by loads and %d by others", len(got), err, loaded, toggled)
	}
	t.Logf("revision %d, %d added by loads", rev, loaded)
}
