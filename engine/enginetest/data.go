package enginetest

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"

	"kvsh/engine"
)

// dataLaws check how a store keeps keys and values: which bytes and sizes it accepts, and who owns
// the buffers. Each check gets an empty store in an env; see enginetest.go.
var dataLaws = []law{
	{"A new store is empty and at revision 0", newStore},
	{"Keys and values can have any bytes, and keys are sorted by bytes", anyBytes},
	{"An empty value is a value", emptyValue},
	{"An entry has its size, revision and stamp", entryFacts},
	{"Set and Get copy the value", valuesAreCopied},
	{"With Borrow, a value does not change until the transaction ends", lentValues},
	{"The longest key and the largest value can be written", greatest},
	{"A write over a limit returns an error, and nothing is written", overLimit},
	{"Deleting a key that does not exist is no error", deleteMissing},
}

func newStore(e *env) {
	e.view(func(tx engine.Tx) {
		if tx.Rev() != 0 {
			e.Errorf("Rev() = %d, want 0", tx.Rev())
		}
		e.wantIn(tx, engine.Range{})
		e.wantCount(tx, engine.Range{}, 0)
		e.wantNone(tx, "a")
		e.wantFamilies(tx)
	})
}

// oddData returns keys and values that programs often handle wrongly.
func oddData() model {
	all := make([]byte, 256)
	for i := range all {
		all[i] = byte(i)
	}

	m := model{
		"\x00": "NUL", "\x00\x00": "", "a": "1", "a\x00": "2", "a\x00b": "3", "a\x01": "4", "ab": "5", "aa": "\x00",
		"b": "\x00\x00\x00\x00", "\xff": "\xff", "\xff\xff": "\xff\xff", "\xff\x00": "6", "\xc3\x28": "bad \xff UTF-8",
		"é": "é", "e\u0301": "combined", "日本": "🙂", " ": " ", "\n": "\r\n", "\t": "\t", "-1": "--", "'": `"`, "\\": `\\`,
		"\x7f": "\x1b[31m", "\x80": "8", ".": "..", "a:b:c": "::", "k=v": "=", "A": strings.Repeat("x", 100_000),
	}
	m[string(all)] = string(all)
	m[string(all)+"\x00"] = string(all[:255])
	return m
}

func anyBytes(e *env) {
	m := oddData()
	e.update(func(tx engine.Tx) error {
		for k, v := range m {
			e.must("Set", tx.Set(k, []byte(v)))
		}
		e.wantIn(tx, engine.Range{}, m.entries(engine.Range{})...)
		return nil
	})
	e.view(func(tx engine.Tx) {
		for _, k := range slices.Sorted(maps.Keys(m)) {
			e.wantGet(tx, k, m[k])
		}
		e.wantIn(tx, engine.Range{}, m.entries(engine.Range{})...)
		e.wantIn(tx, engine.Range{Reverse: true}, m.entries(engine.Range{Reverse: true})...)
		e.wantNone(tx, "a\x00\x00")
		e.wantNone(tx, "B")
	})
}

func emptyValue(e *env) {
	e.update(func(tx engine.Tx) error {
		return errors.Join(tx.Set("empty", []byte{}), tx.Set("nil", nil))
	})
	e.want("empty=", "nil=")
	e.view(func(tx engine.Tx) {
		e.wantGet(tx, "empty", "")
		e.wantGet(tx, "nil", "")
		e.wantCount(tx, engine.Range{}, 2)
	})
}

// entryFacts checks the metadata of an entry, from both Get and Scan. The clock stands still, so
// the two commits have the same time, but their stamps (see engine.Stamp) must still increase.
func entryFacts(e *env) {
	first := e.set("a", "12345")
	second := e.set("b", "")
	if first != 1 || second != 2 || e.stamp("b") <= e.stamp("a") {
		e.Errorf("two commits are %d and %d, want revisions 1 and 2 and growing stamps", first, second)
	}

	now := e.clock.Now()
	check := func(got engine.Entry, rev engine.Rev, size int) {
		e.Helper()
		if got.Rev != rev || !got.Stamp.Time().Equal(now) || got.Size != size || !got.Expires.IsZero() {
			e.Errorf("entry of %q = %+v, want size %d, no expiry, revision %d and the time %v", got.Key, got, size, rev, now)
		}
	}
	e.view(func(tx engine.Tx) {
		a, _ := tx.Get("a")
		check(a, first, 5)
		for _, keysOnly := range []bool{false, true} {
			for entry, err := range tx.Scan(engine.Range{KeysOnly: keysOnly}) {
				switch {
				case err != nil:
					e.Fatalf("Scan(KeysOnly: %v) ended with %v", keysOnly, err)
				case entry.Key == "a":
					check(entry, first, 5)
				default:
					check(entry, second, 0)
				}
				if keysOnly && entry.Value != nil {
					e.Errorf("Scan(KeysOnly) yields the value %q of %q, want nil", entry.Value, entry.Key)
				}
			}
		}
	})
}

func valuesAreCopied(e *env) {
	e.update(func(tx engine.Tx) error {
		v := []byte("before")
		err := tx.Set("a", v)
		copy(v, "XXXXXX")
		return err
	})
	e.view(func(tx engine.Tx) {
		got, _ := tx.Get("a")
		copy(got.Value, "YYYYYY")
		_ = append(got.Value[:0], "ZZZZZZZZZ"...)
		for entry := range tx.Scan(engine.Range{}) {
			copy(entry.Value, "VVVVVV")
		}
		e.wantGet(tx, "a", "before")
	})
}

// lentValues scans with Range.Borrow, which lets a store yield its own memory instead of copies.
// The borrowed values must stay intact even if the transaction overwrites their keys.
func lentValues(e *env) {
	want := map[string]string{"a": "", "b": "1", "c": strings.Repeat("x", 100_000), "d": "own"}
	e.update(func(tx engine.Tx) error {
		for _, key := range []string{"a", "b", "c"} {
			e.must("Set", tx.Set(key, []byte(want[key])))
		}
		return nil
	})

	// The first scan borrows three committed values, and one that the transaction itself has
	// written.
	e.update(func(tx engine.Tx) error {
		e.must("Set", tx.Set("d", []byte("own")))
		for _, r := range []engine.Range{{}, {Reverse: true}, {Limit: 3}, {KeysOnly: true}} {
			r.Borrow = true
			var lent []engine.Entry
			for entry, err := range tx.Scan(r) {
				if err != nil {
					return err
				}
				lent = append(lent, entry)
			}

			// Overwrite the keys. Then check the borrowed values, and restore the keys for the next
			// scan.
			for _, entry := range lent {
				e.wantGet(tx, entry.Key, want[entry.Key])
				e.must("Set", tx.Set(entry.Key, []byte("since")))
			}
			for _, entry := range lent {
				if r.KeysOnly != (entry.Value == nil) || (!r.KeysOnly && string(entry.Value) != want[entry.Key]) {
					e.Errorf("Scan(%+v) lends %.40q of %q, want %.40q", r, entry.Value, entry.Key, want[entry.Key])
				}
				e.must("Set", tx.Set(entry.Key, []byte(want[entry.Key])))
			}
		}
		return nil
	})
}

func greatest(e *env) {
	key := strings.Repeat("\xff", engine.MaxKeySize)
	value := bytes.Repeat([]byte{0xa5}, engine.MaxValueSize)
	e.update(func(tx engine.Tx) error { return tx.Set(key, value) })
	e.view(func(tx engine.Tx) {
		got, err := tx.Get(key)
		if err != nil || !bytes.Equal(got.Value, value) {
			e.Errorf("Get(greatest key) = %d bytes, %v, want the %d bytes written", len(got.Value), err, len(value))
		}
		e.wantCount(tx, engine.Range{Prefix: key}, 1)
		e.wantCount(tx, engine.Range{Prefix: "\xff", Reverse: true}, 1)
	})
}

func overLimit(e *env) {
	e.set("a", "1")
	long := strings.Repeat("k", engine.MaxKeySize+1)
	// Two values of this size, plus their keys, exceed the limit of a transaction.
	half := make([]byte, engine.MaxTxSize/2)
	for _, c := range []struct {
		name string
		fn   func(tx engine.Tx) error
		want error
	}{
		{"Set of an empty key", func(tx engine.Tx) error { return tx.Set("", nil) }, engine.ErrInvalid},
		{"Delete of an empty key", func(tx engine.Tx) error { return tx.Delete("") }, engine.ErrInvalid},
		{"Get of an empty key", func(tx engine.Tx) error { _, err := tx.Get(""); return err }, engine.ErrInvalid},
		{"Set of a long key", func(tx engine.Tx) error { return tx.Set(long, nil) }, engine.ErrTooLarge},
		{"Delete of a long key", func(tx engine.Tx) error { return tx.Delete(long) }, engine.ErrTooLarge},
		{"Set of a large value", func(tx engine.Tx) error {
			return tx.Set("b", make([]byte, engine.MaxValueSize+1))
		}, engine.ErrTooLarge},
		{"Set of more than a transaction holds", func(tx engine.Tx) error {
			return errors.Join(tx.Set("b", half), tx.Set("c", half))
		}, engine.ErrTooLarge},
	} {
		err := e.store.Update(e.ctx, func(tx engine.Tx) error {
			e.must("Set", tx.Set("before", nil))
			return c.fn(tx)
		})
		e.wantError(c.name, err, c.want)
	}

	e.want("a=1")
	if rev := e.newest(); rev != 1 {
		e.Errorf("the newest revision is %d after refused writes, want 1", rev)
	}
}

func deleteMissing(e *env) {
	e.set("a", "1")
	e.del("b")
	e.want("a=1")
	e.del("a")
	e.del("a")
	e.want()
}
