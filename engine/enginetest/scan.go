package enginetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"kvsh/engine"
)

// scanLaws check Tx.Scan and Tx.Count. The random checks compare the store with a model, a plain
// map that gets the same writes. Each check gets an empty store in an env. enginetest.go defines
// both types.
var scanLaws = []law{
	{"Scan and Count return what the model does, for any range", scanModel},
	{"Scans with a limit together yield every entry, in both directions", pages},
	{"After a scan that ended early, the transaction can still be used", scanLeftEarly},
	{"A scan can run twice, and within another one", scanAgain},
	{"Writes during a scan do not change what it yields", writeWhileScanning},
	{"Ten thousand keys of one transaction are sorted", manyKeys},
}

// randomRange returns a random range, often with several conditions.
func randomRange(r *rand.Rand) engine.Range {
	var out engine.Range
	if r.IntN(3) == 0 {
		out.From = shortKey(r)
	}
	if r.IntN(3) == 0 {
		out.To = shortKey(r)
	}
	if r.IntN(3) == 0 {
		out.Prefix = shortKey(r)[:1]
	}
	if r.IntN(3) == 0 {
		out.Limit = 1 + r.IntN(6)
	}
	if r.IntN(4) == 0 {
		suffix := shortKey(r)[:1]
		out.Match = func(key []byte) bool { return strings.HasSuffix(string(key), suffix) }
	}
	out.Reverse = r.IntN(2) == 0
	out.KeysOnly = r.IntN(4) == 0
	return out
}

// change makes n random writes to a transaction, and the same ones to a model.
func (e *env) change(tx engine.Tx, r *rand.Rand, m model, n int) {
	e.Helper()
	for range n {
		k := shortKey(r)
		var err error
		if r.IntN(3) == 0 {
			delete(m, k)
			err = tx.Delete(k)
		} else {
			m[k] = fmt.Sprint(r.IntN(1000))
			err = tx.Set(k, []byte(m[k]))
		}
		e.must("writing", err)
	}
}

func scanModel(e *env) {
	r := e.random()
	m := model{}
	check := func(tx engine.Tx) {
		e.Helper()
		for range 60 {
			rng := randomRange(r)
			want := m.entries(rng)
			e.wantIn(tx, rng, want...)
			e.wantCount(tx, rng, int64(len(want)))
		}
	}

	for range 15 {
		e.update(func(tx engine.Tx) error {
			e.change(tx, r, m, 12)
			check(tx) // sees the uncommitted writes on top of the committed state
			return nil
		})
		e.view(check)
	}

	tx := e.begin()
	e.change(tx, r, m, 30)
	check(tx)
}

func pages(e *env) {
	r := e.random()
	m := model{}
	e.update(func(tx engine.Tx) error { e.change(tx, r, m, 80); return nil })
	e.view(func(tx engine.Tx) {
		for _, size := range []int{1, 2, 7, 1000} {
			rng := engine.Range{Limit: size}
			var got []string
			for page := e.scan(tx, rng); len(page) > 0; page = e.scan(tx, rng) {
				got = append(got, page...)
				// From is inclusive. Appending a zero byte gives the smallest key after this page.
				rng.From = keyOf(page[len(page)-1]) + "\x00"
			}
			if want := m.entries(engine.Range{}); !slices.Equal(got, want) {
				e.Errorf("pages of %d = %q, want %q", size, got, want)
			}

			rng, got = engine.Range{Limit: size, Reverse: true}, nil
			for page := e.scan(tx, rng); len(page) > 0; page = e.scan(tx, rng) {
				got = append(got, page...)
				rng.To = keyOf(page[len(page)-1])
			}
			if want := m.entries(engine.Range{Reverse: true}); !slices.Equal(got, want) {
				e.Errorf("pages of %d in reverse = %q, want %q", size, got, want)
			}
		}
	})
}

// keyOf returns the key in "key=value". The key must not contain "=", and those from shortKey do
// not.
func keyOf(entry string) string {
	key, _, _ := strings.Cut(entry, "=")
	return key
}

func scanLeftEarly(e *env) {
	e.update(func(tx engine.Tx) error {
		for _, k := range []string{"a", "b", "c"} {
			e.must("Set", tx.Set(k, nil))
		}
		return nil
	})

	e.update(func(tx engine.Tx) error {
		for entry, err := range tx.Scan(engine.Range{}) {
			if err != nil || entry.Key != "a" {
				e.Errorf("Scan() begins with %q, %v, want %q", entry.Key, err, "a")
			}
			break
		}
		e.wantIn(tx, engine.Range{}, "a=", "b=", "c=")
		return tx.Set("d", nil)
	})
	e.want("a=", "b=", "c=", "d=")
}

func scanAgain(e *env) {
	e.set("a", "1")
	e.set("b", "2")
	e.view(func(tx engine.Tx) {
		seq := tx.Scan(engine.Range{})
		var got []string
		for outer := range seq {
			for inner := range seq {
				got = append(got, outer.Key+inner.Key)
			}
		}
		if want := []string{"aa", "ab", "ba", "bb"}; !slices.Equal(got, want) {
			e.Errorf("a scan within itself = %q, want %q", got, want)
		}
	})
}

// writeWhileScanning inserts keys before and after the current entry of a scan, and deletes all the
// original keys. The scan must still yield the entries that existed when it began.
func writeWhileScanning(e *env) {
	for _, k := range []string{"a", "b", "c"} {
		e.set(k, "old")
	}
	for _, reverse := range []bool{false, true} {
		tx := e.begin()
		e.must("Set", tx.Set("b", []byte("own")))
		var got []string
		for entry, err := range tx.Scan(engine.Range{Reverse: reverse}) {
			e.must("Scan()", err)
			got = append(got, entry.Key+"="+string(entry.Value))
			for _, k := range []string{entry.Key + "x", "0" + entry.Key} {
				e.must("Set", tx.Set(k, nil))
			}
			for _, k := range []string{"a", "b", "c"} {
				e.must("Delete", tx.Delete(k))
			}
		}

		want := []string{"a=old", "b=own", "c=old"}
		if reverse {
			slices.Reverse(want)
		}
		if !slices.Equal(got, want) {
			e.Errorf("Scan(Reverse: %v) while writing = %q, want %q", reverse, got, want)
		}
		e.wantIn(tx, engine.Range{}, "0a=", "0b=", "0c=", "ax=", "bx=", "cx=")
		tx.Rollback()
	}
}

func manyKeys(e *env) {
	const n = 10_000
	r := e.random()
	e.update(func(tx engine.Tx) error {
		for _, i := range r.Perm(n) {
			e.must("Set", tx.Set(fmt.Sprintf("%05d", i), nil))
		}
		return nil
	})

	e.view(func(tx engine.Tx) {
		i := 0
		for entry, err := range tx.Scan(engine.Range{}) {
			if want := fmt.Sprintf("%05d", i); err != nil || entry.Key != want {
				e.Fatalf("entry %d of Scan() = %q, %v, want %q", i, entry.Key, err, want)
			}
			i++
		}
		if i != n {
			e.Errorf("Scan() yields %d entries, want %d", i, n)
		}
	})
}
