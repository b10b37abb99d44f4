package enginetest

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"strings"
	"time"
	"unsafe"

	"kvsh/engine"
)

// loadLaws check Store.Load, the bulk write. Load commits a stream of writes as one transaction,
// and its engine.OnConflict argument says what happens to a key that exists: Replace it, Keep it,
// or Fail. Each check gets an empty store in an env; see enginetest.go.
var loadLaws = []law{
	{"Load replaces an existing key, keeps it, or returns an error", loadOnConflict},
	{"Of several writes of one key, only the last one counts", loadDuplicates},
	{"Load, its dry run, and LoadTx in a transaction have the same result", loadEverywhere},
	{"If the writes yield an error, Load returns it and writes nothing", loadError},
	{"A Load that changes nothing makes no revision", loadNothing},
	{"An invalid write is an error, and nothing is written", loadBadItem},
	{"Load writes one transaction of any size", loadMany},
	{"The bytes of a write may change when Load asks for the next one", loadReusesBytes},
	{"A key with another expiry counts as changed", loadExpiry},
	{"Load writes each key to its family", loadFamilies},
}

func set(key, value string) engine.Write {
	return engine.Write{Key: key, Value: []byte(value)}
}

func del(key string) engine.Write { return engine.Write{Key: key, Delete: true} }

// items returns an input for Load that yields the writes in list, and then err if it is not nil.
func items(err error, list ...engine.Write) iter.Seq2[engine.Write, error] {
	return func(yield func(engine.Write, error) bool) {
		for _, i := range list {
			if !yield(i, nil) {
				return
			}
		}
		if err != nil {
			yield(engine.Write{}, err)
		}
	}
}

// load calls Load and checks its counts, which are in this order: added, changed, same, kept, deleted.
func (e *env) load(on engine.OnConflict, list []engine.Write, want [5]int64) engine.LoadResult {
	e.Helper()
	res, err := e.store.Load(e.ctx, items(nil, list...), on)
	if err != nil {
		e.Fatalf("Load(%d) = %+v, %v, want it committed", on, res, err)
	}
	if got := [5]int64{res.Added, res.Changed, res.Same, res.Kept, res.Deleted}; got != want {
		e.Errorf("Load(%d) counts (added, changed, same, kept, deleted) %v, want %v", on, got, want)
	}
	return res
}

func loadOnConflict(e *env) {
	e.set("changed", "old")
	e.set("deleted", "old")
	e.set("same", "old")
	before := e.set("untouched", "old")
	list := []engine.Write{set("same", "old"), set("changed", "new"), set("added", ""), del("deleted"), del("missing")}

	_, err := e.store.Load(e.ctx, items(nil, list...), engine.Fail)
	e.wantError("Load(Fail)", err, engine.ErrExists)
	for _, one := range []engine.Write{set("same", "old"), set("same", "new"), del("same")} {
		_, err := e.store.Load(e.ctx, items(nil, set("other", ""), one), engine.Fail)
		e.wantError("Load(Fail) of a key that is there", err, engine.ErrExists)
	}
	e.want("changed=old", "deleted=old", "same=old", "untouched=old")

	// Keep adds the new key, and keeps the three existing keys that the list names.
	got := e.load(engine.Keep, list, [5]int64{1, 0, 0, 3, 0})
	if got.Rev != before+1 || e.stamp("added") <= e.stamp("untouched") {
		e.Errorf("Load(Keep) = %+v, want the revision after %d", got, before)
	}
	e.want("added=", "changed=old", "deleted=old", "same=old", "untouched=old")

	// Replace finds two keys unchanged, "same" and now also "added". It must not write "same"
	// again.
	got = e.load(engine.Replace, list, [5]int64{0, 1, 2, 0, 1})
	e.want("added=", "changed=new", "same=old", "untouched=old")
	e.view(func(tx engine.Tx) {
		if same, err := tx.Get("same"); err != nil || same.Rev >= got.Rev {
			e.Errorf("Get(%q) has revision %d, %v, want the one before the load of revision %d", "same", same.Rev, err, got.Rev)
		}
	})

	e.load(engine.Fail, []engine.Write{set("x", "1"), del("missing")}, [5]int64{1, 0, 0, 0, 0})
}

func loadDuplicates(e *env) {
	e.set("a", "1")
	e.set("b", "1")
	e.load(engine.Replace, []engine.Write{
		set("a", "2"), set("new", "1"), set("a", "3"), set("b", "2"), set("b", "1"), set("gone", "1"), del("gone"), del("back"), set("back", "1"), set("new", "2"),
	}, [5]int64{2, 1, 1, 0, 0})
	e.want("a=3", "b=1", "back=1", "new=2")
	e.load(engine.Keep, []engine.Write{set("a", "4"), set("a", "5"), set("z", "1"), set("z", "2")}, [5]int64{1, 0, 0, 1, 0})
	e.load(engine.Fail, []engine.Write{set("y", "1"), set("y", "2")}, [5]int64{1, 0, 0, 0, 0})
	e.want("a=3", "b=1", "back=1", "new=2", "y=2", "z=2")
}

// loadEverywhere loads random lists of writes to five keys, so that keys often repeat. It predicts
// the counts and the new state of each load, and compares them with a dry run, LoadTx and Load.
func loadEverywhere(e *env) {
	r := e.random()
	state := map[string]engine.Write{} // what the store has
	for range 60 {
		on := []engine.OnConflict{engine.Replace, engine.Keep, engine.Fail}[r.IntN(3)]
		var list []engine.Write
		for range r.IntN(8) {
			w := set(string(rune('a'+r.IntN(5))), fmt.Sprint(r.IntN(3)))
			switch r.IntN(8) {
			case 0, 1:
				w = del(w.Key)
			case 2:
				w.Expires = e.clock.Now().Add(time.Hour)
			case 3:
				w.Expires = e.clock.Now().Add(-time.Hour)
			}
			list = append(list, w)
		}

		// Predict the outcome. Only the last write of each key counts. had says whether the key
		// exists before the load, and has whether it would exist after that write.
		after, last := maps.Clone(state), map[string]engine.Write{}
		for _, w := range list {
			last[w.Key] = w
		}
		var want engine.LoadResult
		var wantErr error
		for key, w := range last {
			old, had := state[key]
			has := !w.Delete && (w.Expires.IsZero() || w.Expires.After(e.clock.Now()))
			switch {
			case had && on == engine.Fail:
				wantErr = engine.ErrExists
			case had && on == engine.Keep:
				want.Kept++
			case had && has && string(old.Value) == string(w.Value) && old.Expires.Equal(w.Expires):
				want.Same++
			case had && has:
				want.Changed++
				after[key] = w
			case had:
				want.Deleted++
				delete(after, key)
			case has:
				want.Added++
				after[key] = w
			}
		}
		if wantErr != nil {
			after = state
		}

		check := func(call string, res engine.LoadResult, err error) {
			e.Helper()
			if res.Rev = 0; !errors.Is(err, wantErr) || (err == nil && res != want) {
				e.Fatalf("%s of %+v with rule %d on %+v = %+v, %v, want %+v, %v", call, list, on, state, res, err, want, wantErr)
			}
		}
		is := func(tx engine.Tx, state map[string]engine.Write) {
			e.Helper()
			m := model{}
			for key, w := range state {
				m[key] = string(w.Value)
			}
			e.wantIn(tx, engine.Range{}, m.entries(engine.Range{})...)
		}

		// The dry run and the rolled-back LoadTx must leave the store unchanged for Load.
		if loader, ok := e.store.(engine.Loader); ok {
			res, err := loader.LoadWith(e.ctx, items(nil, list...), engine.LoadOptions{OnConflict: on, DryRun: true})
			check("a dry run", res, err)
		}
		tx := e.begin()
		res, err := engine.LoadTx(tx, items(nil, list...), on)
		check("LoadTx", res, err)
		is(tx, after)
		tx.Rollback()
		e.view(func(tx engine.Tx) { is(tx, state) })

		res, err = e.store.Load(e.ctx, items(nil, list...), on)
		check("Load", res, err)
		state = after
		e.view(func(tx engine.Tx) { is(tx, state) })
	}
}

func loadError(e *env) {
	e.set("a", "1")
	own := errors.New("line 3: not a record")
	_, err := e.store.Load(e.ctx, items(own, set("a", "2"), set("b", "2")), engine.Replace)
	if err != own { //nolint:errorlint // the very same error must come back
		e.Errorf("Load() = %v, want the error of the items", err)
	}
	e.wantError("Load with an error", err, own)
	e.want("a=1")
	if got := e.set("c", ""); got != 2 {
		e.Errorf("the commit after a refused load is %d, want revision 2", got)
	}
}

func loadNothing(e *env) {
	before := e.set("a", "1")
	for _, c := range []struct {
		on   engine.OnConflict
		list []engine.Write
		want [5]int64
	}{
		{engine.Replace, nil, [5]int64{}},
		{engine.Fail, nil, [5]int64{}},
		{engine.Replace, []engine.Write{set("a", "1"), del("missing")}, [5]int64{0, 0, 1, 0, 0}},
		{engine.Keep, []engine.Write{set("a", "2")}, [5]int64{0, 0, 0, 1, 0}},
	} {
		if got := e.load(c.on, c.list, c.want); got.Rev != before {
			e.Errorf("Load(%d) that writes nothing = %+v, want revision %d", c.on, got, before)
		}
	}
	if rev := e.newest(); rev != before {
		e.Errorf("the newest revision is %d, want %d", rev, before)
	}
}

func loadBadItem(e *env) {
	_, err := e.store.Load(e.ctx, items(nil, set("a", "1"), set("", "1")), engine.Replace)
	e.wantError("Load of an empty key", err, engine.ErrInvalid)
	long := engine.Write{Key: strings.Repeat("k", engine.MaxKeySize+1)}
	_, err = e.store.Load(e.ctx, items(nil, set("a", "1"), long), engine.Replace)
	e.wantError("Load of a long key", err, engine.ErrTooLarge)
	large := engine.Write{Key: "k", Value: make([]byte, engine.MaxValueSize+1)}
	_, err = e.store.Load(e.ctx, items(nil, set("a", "1"), large), engine.Replace)
	e.wantError("Load of a large value", err, engine.ErrTooLarge)
	e.want()
	if rev := e.newest(); rev != 0 {
		e.Errorf("the newest revision is %d after refused loads, want 0", rev)
	}
}

// loadMany loads more than MaxTxSize, the limit of Update.
func loadMany(e *env) {
	const n = 72
	value := make([]byte, engine.MaxTxSize/64)
	list := make([]engine.Write, n)
	for i := range list {
		// 29 is coprime to n, so this yields each key once, out of order.
		list[i] = engine.Write{Key: fmt.Sprintf("%02d", i*29%n), Value: value}
	}
	if got := e.load(engine.Replace, list, [5]int64{n, 0, 0, 0, 0}); got.Rev != 1 {
		e.Errorf("Load() = %+v, want revision 1", got)
	}

	e.view(func(tx engine.Tx) {
		i := 0
		for entry, err := range tx.Scan(engine.Range{}) {
			if want := fmt.Sprintf("%02d", i); err != nil || entry.Key != want || entry.Size != len(value) || entry.Rev != 1 {
				e.Errorf("entry %d is %q with %d bytes of revision %d, %v, want %q", i, entry.Key, entry.Size, entry.Rev, err, want)
			}
			i++
		}
		e.wantCount(tx, engine.Range{}, n)
	})

	e.set("00", "small")
	e.view(func(tx engine.Tx) {
		e.wantGet(tx, "00", "small")
		e.wantCount(tx, engine.Range{}, n)
	})
}

// loadReusesBytes yields every write from the same two buffers, and overwrites them afterwards.
// Through unsafe.String, even the key changes, so Load must copy both.
func loadReusesBytes(e *env) {
	key, value := []byte("0"), []byte("0")
	_, err := e.store.Load(e.ctx, func(yield func(engine.Write, error) bool) {
		for c := byte('a'); c <= 'e'; c++ {
			key[0], value[0] = c, c
			if !yield(engine.Write{Key: unsafe.String(&key[0], 1), Value: value}, nil) {
				return
			}
			key[0], value[0] = 'X', 'X'
		}
	}, engine.Replace)
	e.must("Load()", err)
	e.want("a=a", "b=b", "c=c", "d=d", "e=e")
}

func loadExpiry(e *env) {
	at := e.clock.Now().Add(time.Minute)
	expiring := func(key string, at time.Time) engine.Write {
		return engine.Write{Key: key, Value: []byte("1"), Expires: at}
	}
	e.load(engine.Replace, []engine.Write{expiring("a", at), expiring("b", at), expiring("c", at), set("d", "1"), expiring("past", e.clock.Now())},
		[5]int64{4, 0, 0, 0, 0})
	e.want("a=1", "b=1", "c=1", "d=1")

	e.load(engine.Replace, []engine.Write{expiring("a", at), expiring("b", at.Add(time.Minute)), set("c", "1"), expiring("d", at)},
		[5]int64{0, 3, 1, 0, 0})

	// Expired keys count as missing, and a write with an expiry in the past counts as a delete.
	e.clock.advance(time.Minute)
	e.want("b=1", "c=1")
	e.load(engine.Fail, []engine.Write{set("a", "back"), set("d", "back")}, [5]int64{2, 0, 0, 0, 0})
	e.load(engine.Replace, []engine.Write{expiring("c", e.clock.Now().Add(-time.Hour))}, [5]int64{0, 0, 0, 0, 1})
	e.want("a=back", "b=1", "d=back")
}

func loadFamilies(e *env) {
	in := func(family string, i engine.Write) engine.Write { i.Family = family; return i }
	e.load(engine.Replace, []engine.Write{in("f", set("a", "f")), set("a", "default"), in("g", set("a", "g")), in("h", del("a"))},
		[5]int64{3, 0, 0, 0, 0})
	e.view(func(tx engine.Tx) {
		e.wantFamilies(tx, "f", "g")
		e.wantGet(tx, "a", "default")
		e.wantGet(tx.In("f"), "a", "f")
		e.wantGet(tx.In("g"), "a", "g")
	})
	_, err := e.store.Load(e.ctx, items(nil, in("no such name", set("a", ""))), engine.Replace)
	e.wantError("Load to a bad family", err, engine.ErrInvalid)
}
