package local

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/scripts/search"
)

// loadOptions returns options with which all except the shortest loads write tables.
func loadOptions(clock *fixture.Clock) Options {
	return Options{Now: clock.Now, Author: "w", Wait: -1, sizes: lawSizes}
}

// loadItems returns new items in the order of their keys, except a few.
func loadItems(r *rand.Rand, clock *fixture.Clock) []engine.Write {
	key := func(i int) string { return fmt.Sprintf("%06d", i) }
	value := func() []byte { return bytes.Repeat([]byte{byte('a' + r.IntN(26))}, r.IntN(1500)) }
	var items []engine.Write
	for i := range r.IntN([]int{60, 300}[r.IntN(2)]) {
		it := engine.Write{Key: key(2*i + 1), Value: value()}
		if r.IntN(8) == 0 {
			it.Expires = clock.Now().Add(time.Hour)
		}
		items = append(items, it)
	}
	for range r.IntN(3) { // a second exception could hide an error with the first, so use few
		if len(items) == 0 {
			break
		}
		at := r.IntN(len(items))
		switch it := &items[at]; r.IntN(8) {
		default:
			it.Key = key(2 * at) // in order, but maybe an existing key
		case 0:
			it.Key = key(r.IntN(600))
		case 1:
			it.Key = items[r.IntN(at+1)].Key
		case 2:
			it.Delete, it.Value, it.Expires = true, nil, time.Time{}
		case 3:
			it.Expires = clock.Now().Add(-time.Hour)
		case 4:
			it.Family = "other"
		}
	}
	return items
}

func yieldItems(items []engine.Write) iter.Seq2[engine.Write, error] {
	return func(yield func(engine.Write, error) bool) {
		for _, it := range items {
			key := []byte(it.Key)
			it.Key, it.Value = borrowedString(key), bytes.Clone(it.Value)
			if !yield(it, nil) {
				return
			}
			clear(key) // the engine must have copied the key by now
			clear(it.Value)
		}
	}
}

func stateOf(t *testing.T, s engine.Store) (all fixture.State) {
	t.Helper()
	err := s.View(t.Context(), func(tx engine.Tx) (err error) {
		all, err = fixture.ReadAll(tx)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// A load that writes tables has the same result as a load that writes a record, in an existing
// database and in a new one.
func TestLawLoad(t *testing.T) {
	dir := filepath.Join(fixture.Dir(t), "db")
	search.Rounds(t, 20, func(t *testing.T, r *rand.Rand) {
		defer os.RemoveAll(dir)
		clock := fixture.NewClock()
		db := mustOpen(t, dir, loadOptions(clock))
		mem := Memory(Options{Now: clock.Now})
		stores := []engine.Store{db, mem}
		on := []engine.OnConflict{engine.Replace, engine.Keep}[r.IntN(2)]
		loads := [][]engine.Write{loadItems(r, clock)}
		if r.IntN(3) > 0 {
			var before []engine.Write
			for i := range 1 + r.IntN(200) {
				before = append(before, engine.Write{Key: fmt.Sprintf("%06d", 2*i), Value: []byte("was there")})
			}
			loads = [][]engine.Write{before, loads[0]}
		}
		for _, items := range loads {
			var results []engine.LoadResult
			for _, s := range stores {
				res, err := s.Load(t.Context(), yieldItems(items), on)
				if err != nil {
					t.Fatalf("Load = %v", err)
				}
				res.Rev = 0
				results = append(results, res)
			}
			if results[0] != results[1] {
				t.Fatalf("Load of %d items counts %+v, in memory %+v", len(items), results[0], results[1])
			}
		}
		if d := fixture.Differ(stateOf(t, db), stateOf(t, mem)); d != "" {
			t.Fatal(d)
		}
		if left, err := filepath.Glob(filepath.Join(dir, table.Dir, "*.tmp")); err != nil || len(left) > 0 {
			t.Errorf("Load leaves %v, %v", left, err)
		}
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
}

// If the last item of a load is invalid, the load changes nothing and creates no database.
func TestLoadBadItem(t *testing.T) {
	for _, exists := range []bool{false, true} {
		parent := t.TempDir()
		dir := filepath.Join(parent, "t.kv")
		db := mustOpen(t, dir, loadOptions(fixture.NewClock()))
		if exists {
			fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k"): {Value: "v"}})
		}
		_, err := db.Load(t.Context(), func(yield func(engine.Write, error) bool) {
			for i := range 200 { // enough for several blocks
				if !yield(engine.Write{Key: fmt.Sprintf("l%03d", i), Value: make([]byte, 1000)}, nil) {
					return
				}
			}
			yield(engine.Write{}, errBadItem)
		}, engine.Replace)
		if !errors.Is(err, errBadItem) {
			t.Errorf("Load = %v, want the error of its items", err)
		}
		if err := db.Close(); err != nil {
			t.Error(err)
		}
		if exists {
			parent = filepath.Join(dir, table.Dir)
		}
		if left := fixture.FilesOf(t, parent); len(left) > 0 {
			t.Errorf("database there %t: Load leaves %v", exists, left)
		}
	}
}

// If another process writes keys in the range of a load meanwhile, the result is the same as if the
// load had begun after that. The same holds if the other process creates the database.
func TestLawLoadWhileWritten(t *testing.T) {
	for _, exists := range []bool{false, true} {
		for _, on := range []engine.OnConflict{engine.Replace, engine.Keep, engine.Fail} {
			dir := filepath.Join(fixture.Dir(t), "db")
			o := loadOptions(fixture.NewClock())
			if exists {
				db := mustOpen(t, dir, o)
				fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: "before"}})
				db.Close()
			}
			db := mustOpen(t, dir, o)
			res, err := db.Load(t.Context(), func(yield func(engine.Write, error) bool) {
				for i := range 100 {
					if i == 70 {
						other := mustOpen(t, dir, o)
						fixture.MustUpdate(t, other, map[string]*fixture.Cell{fixture.UserKey("k033"): {Value: "of the other"}})
						other.Close()
					}
					if !yield(engine.Write{Key: fmt.Sprintf("k%03d", i), Value: make([]byte, 1000)}, nil) {
						return
					}
				}
			}, on)
			db.Close()
			want := engine.LoadResult{Rev: res.Rev, Added: 99, Changed: 1}
			switch on {
			case engine.Keep:
				want.Changed, want.Kept = 0, 1
			case engine.Fail:
				want = engine.LoadResult{}
			}
			if fails := on == engine.Fail; res != want || errors.Is(err, engine.ErrExists) != fails || (err != nil) != fails {
				t.Errorf("there %t, on conflict %d: Load = %+v, %v, want %+v", exists, on, res, err, want)
			}
			later := mustOpen(t, dir, o)
			if c := stateOf(t, later)[fixture.UserKey("k033")]; (c.Value == "of the other") != (on != engine.Replace) {
				t.Errorf("there %t, on conflict %d: k033 = %.20q", exists, on, c.Value)
			}
			later.Close()
		}
	}
}
