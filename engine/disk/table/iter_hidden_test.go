package table

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"kvsh/engine"
	"kvsh/scripts/search"
)

// versionsOfKey returns n versions of a key, with the revisions 2n, 2n-2 and so on. Some are deletes.
func versionsOfKey(key string, n int) (vs []Version) {
	for i := n; i > 0; i-- {
		v := Version{Key: AppendKey(nil, "", key), Rev: engine.Rev(2 * i), Deleted: i%7 == 0}
		if !v.Deleted {
			v.Value = fmt.Appendf(nil, "%s@%050d", key, v.Rev)
			v.Size = len(v.Value)
		}
		vs = append(vs, v)
	}
	return vs
}

func matchAll([]byte) bool { return true }

func TestLawSkippedBlocksHoldNothingVisible(t *testing.T) {
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		var vs []Version
		for _, key := range []string{"a", "aa", "aaaa", "abcd", "b", "bcde", "cdef", "d"} {
			vs = append(vs, versionsOfKey(key, 1+r.IntN(1<<r.IntN(10)))...)
		}
		tab := makeTable(t, smallTable, vs)
		for range 300 {
			q := Query{At: vs[r.IntN(len(vs))].Rev - engine.Rev(r.IntN(2)), Reverse: r.IntN(2) == 0}
			if r.IntN(3) == 0 {
				q.Lo = vs[r.IntN(len(vs))].Key
			}
			if r.IntN(3) == 0 {
				q.Hi = vs[r.IntN(len(vs))].Key
			}
			if r.IntN(3) == 0 {
				q.Match = matchAll
			}
			want := collectVersions(t, Visible(FromSlice(selectVersions(vs, q), false), q.At, 0, q.Reverse))
			checkSource(t, fmt.Sprintf("%+v", q), Visible(tab.Iter(q), q.At, 0, q.Reverse), want)
		}
	})
}

func TestScanSkipsLongHistory(t *testing.T) {
	tab := makeTable(t, smallTable, append(versionsOfKey("status", 2000), versionsOfKey("zone", 1)...))
	for _, at := range []engine.Rev{2, 2000, Newest} {
		for _, q := range []Query{{At: at}, {At: at, Reverse: true}, {At: at, Match: matchAll}} {
			if n := len(collectVersions(t, tab.Iter(q))); n > 40 {
				t.Errorf("Iter(%+v) yields %d versions of 2 keys, want at most 40", q, n)
			}
		}
	}
}

// A scan fails if the version that it needs is damaged, and never falls back on another. Verify finds damage that scans skip.
func TestDamageInLongHistory(t *testing.T) {
	vs := versionsOfKey("status", 200)
	damaged := vs[100]
	data := bytes.Clone(makeTable(t, smallTable, vs).Data)
	data[bytes.Index(data, damaged.Value)] ^= 1
	tab, err := Open(oneFileFS{data: data}, "", "t", Assigned{})
	if err != nil {
		t.Fatal(err)
	}
	defer tab.Release()
	for _, reverse := range []bool{false, true} {
		checkSource(t, "the newest version", Visible(tab.Iter(Query{At: Newest, Reverse: reverse}), Newest, 0, reverse), vs[:1])
		src := Visible(tab.Iter(Query{At: damaged.Rev, Reverse: reverse}), damaged.Rev, 0, reverse)
		if src.Next() || src.Err() == nil {
			t.Errorf("reverse %t: a scan at the damaged revision did not fail", reverse)
		}
		src.Close()
	}
	if err := tab.VerifyAll(t.Context()); err == nil {
		t.Error("VerifyAll() = nil, want damage")
	}
}

func TestScanSkipsShortHistories(t *testing.T) {
	const keys = 100
	var vs []Version
	for i := range keys {
		vs = append(vs, versionsOfKey(fmt.Sprintf("k%03d", i), 5)...)
	}
	// A history that continues in the next block yields one more version.
	if n := len(collectVersions(t, makeTable(t, smallTable, vs).Iter(Query{At: Newest}))); n > 3*keys {
		t.Errorf("Iter yields %d versions of %d keys, want at most %d", n, keys, 3*keys)
	}
}
