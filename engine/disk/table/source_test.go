package table

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/scripts/search"
)

// fewKeys returns up to n different versions of six keys at revisions 1 to revs, in the order of a
// table.
func fewKeys(r *rand.Rand, n, revs int) []Version {
	m := map[string]Version{}
	for range n {
		v := Version{Key: []byte{0, "abcdef"[r.IntN(6)]}, Rev: engine.Rev(1 + r.IntN(revs)), Stamp: engine.Stamp(r.IntN(9))}
		switch r.IntN(4) {
		case 0:
			v.Deleted = true
		case 1:
			v.Expires = int64(1 + r.IntN(20))
			fallthrough
		default:
			v.Value = fmt.Appendf(nil, "%s@%d", v.Key[1:], v.Rev)
			v.Size = len(v.Value)
		}
		m[fmt.Sprint(v.Key, v.Rev)] = v
	}
	var vs []Version
	for _, v := range m {
		vs = append(vs, v)
	}
	Sort(vs)
	return vs
}

func TestIKeyRoundTrip(t *testing.T) {
	for _, c := range []struct{ family, key string }{{"", "a"}, {"", "\x00"}, {"cf", "a\x00b"}, {"cf", ""}} {
		k := AppendKey([]byte("x"), c.family, c.key)[1:]
		f, key := SplitKey(k)
		if string(f) != c.family || string(key) != c.key || string(UserKey(k)) != c.key {
			t.Errorf("SplitKey(AppendKey(%q, %q)) = %q, %q", c.family, c.key, f, key)
		}
	}
}

// A merge yields the versions of all sources in order. If several sources have a version, it comes
// from the first of them.
func TestMergeSource(t *testing.T) {
	r := search.Rand(t)
	for range 3000 {
		all := fewKeys(r, r.IntN(40), 12)
		parts := make([][]Version, r.IntN(6))
		var want []Version
		for _, v := range all {
			first := -1
			for p := range parts {
				if r.IntN(len(parts)) == 0 {
					c := v
					c.Origin = uint64(p)
					parts[p] = append(parts[p], c)
					if first < 0 {
						first = p
						want = append(want, c)
					}
				}
			}
		}
		reverse := r.IntN(2) == 0
		if reverse {
			slices.Reverse(want)
		}
		var sources []Source
		for _, p := range parts {
			sources = append(sources, FromSlice(p, reverse))
		}
		checkSource(t, fmt.Sprintf("merge of %d, reverse %t", len(parts), reverse), Merge(sources, reverse), want)
	}
}

// failing yields some versions, then an error.
type failing struct {
	Source
	e error
}

func (f failing) Err() error { return f.e }

// If a source fails, every source that is built on it ends with the same error.
func TestSourcesPassErrors(t *testing.T) {
	r := search.Rand(t)
	boom := errors.New("boom")
	for _, reverse := range []bool{false, true} {
		for name, build := range map[string]func(Source) Source{
			"merge": func(s Source) Source {
				return Merge([]Source{FromSlice(fewKeys(r, 30, 9), reverse), s}, reverse)
			},
			"visible":  func(s Source) Source { return Visible(s, 9, 0, reverse) },
			"retained": func(s Source) Source { return Retained(s, Retention{Bottom: func([]byte) bool { return true }}) },
		} {
			src := build(failing{FromSlice(fewKeys(r, r.IntN(20), 9), reverse), boom})
			for src.Next() {
			}
			if src.Next() || !errors.Is(src.Err(), boom) {
				t.Errorf("%s, reverse %t: Err() = %v, want %v", name, reverse, src.Err(), boom)
			}
			src.Close()
		}
	}
}

// visibleAt returns what Visible must yield, computed in the simplest way.
func visibleAt(vs []Version, at engine.Rev, now int64) []Version {
	var out []Version
	var key []byte
	for _, v := range vs {
		if v.Rev > at || bytes.Equal(v.Key, key) {
			continue
		}
		key = v.Key
		if !v.Deleted && (v.Expires == 0 || v.Expires > now) {
			out = append(out, v)
		}
	}
	return out
}

func TestVisible(t *testing.T) {
	r := search.Rand(t)
	for range 3000 {
		vs := fewKeys(r, r.IntN(40), 12)
		at, now, reverse := engine.Rev(r.IntN(14)), int64(r.IntN(22)), r.IntN(2) == 0
		want := visibleAt(vs, at, now)
		if reverse {
			slices.Reverse(want)
		}
		checkSource(t, fmt.Sprintf("visible at %d, now %d, reverse %t", at, now, reverse),
			Visible(FromSlice(vs, reverse), at, now, reverse), want)
	}
}

func TestVisibleExpiryEdge(t *testing.T) {
	vs := []Version{{Key: []byte("\x00a"), Rev: 1, Expires: 10}}
	for now, want := range map[int64]int{9: 1, 10: 0, 11: 0} {
		if got := len(collectVersions(t, Visible(FromSlice(vs, false), 1, now, false))); got != want {
			t.Errorf("a version that expires at 10 is seen %d times at %d, want %d", got, now, want)
		}
	}
}

func collectVersions(t *testing.T, src Source) []Version {
	t.Helper()
	defer src.Close()
	var out []Version
	for src.Next() {
		out = append(out, *src.Cur())
	}
	if err := src.Err(); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestRetainedCases(t *testing.T) {
	set := func(rev engine.Rev) Version {
		return Version{Key: []byte("\x00a"), Rev: rev, Stamp: 1, Origin: 2, Value: []byte("v"), Size: 1}
	}
	del := func(rev engine.Rev) Version {
		return Version{Key: []byte("\x00a"), Rev: rev, Stamp: 1, Origin: 2, Deleted: true}
	}
	exp := func(rev engine.Rev, at int64) Version { v := set(rev); v.Expires = at; return v }
	type vs = []Version
	const from, before = 10, 100
	for _, c := range []struct {
		name        string
		in          vs
		bottom, mid vs // what is kept if Bottom returns true, and if it returns false
	}{
		{"later ones stay", vs{set(13), del(12), exp(11, 5)}, vs{set(13), del(12), exp(11, 5)}, vs{set(13), del(12), exp(11, 5)}},
		{"of the others the newest", vs{set(10), set(9), del(8)}, vs{set(10)}, vs{set(10)}},
		{"a delete hides", vs{del(10), set(9)}, nil, vs{del(10)}},
		{"a delete under a later set", vs{set(11), del(10), set(9)}, vs{set(11)}, vs{set(11), del(10)}},
		{"a later delete over a set", vs{del(11), set(10)}, vs{del(11), set(10)}, vs{del(11), set(10)}},
		{"expired at the time", vs{exp(10, 100), set(9)}, nil, vs{del(10)}},
		{"expired before", vs{set(12), exp(9, 99)}, vs{set(12)}, vs{set(12), del(9)}},
		{"not expired", vs{exp(10, 101), set(9)}, vs{exp(10, 101)}, vs{exp(10, 101)}},
		{"expired below the newest", vs{set(10), exp(9, 5)}, vs{set(10)}, vs{set(10)}},
		{"an expired delete is a delete", vs{func() Version { v := del(10); v.Expires = 5; return v }()}, nil, vs{del(10)}},
	} {
		for _, bottom := range []bool{true, false} {
			want := c.mid
			if bottom {
				want = c.bottom
			}
			other := Version{Key: []byte("\x00b"), Rev: 1, Value: []byte("w"), Size: 1} // must be kept: it has another key
			src := Retained(FromSlice(append(c.in, other), false), Retention{From: from, Before: before, Bottom: func([]byte) bool { return bottom }})
			checkSource(t, fmt.Sprintf("%s, bottom %t", c.name, bottom), src, append(slices.Clone(want), other))
		}
	}
}

// A merge of some tables does not change what readers see at any revision that is kept. Older
// versions of a key may be in a table outside of the merge.
func TestRetainedKeepsAnswers(t *testing.T) {
	r := search.Rand(t)
	for range 3000 {
		all := fewKeys(r, r.IntN(60), 16)
		split := engine.Rev(r.IntN(16)) // versions up to this revision are in the other table
		var merged, older []Version
		has := map[string]bool{}
		for _, v := range all {
			if v.Rev <= split {
				older = append(older, v)
				has[string(v.Key)] = true
			} else {
				merged = append(merged, v)
			}
		}
		ret := Retention{From: engine.Rev(r.IntN(18)), Before: int64(r.IntN(22)), Bottom: func(k []byte) bool { return !has[string(k)] }}
		kept := collectVersions(t, Retained(FromSlice(merged, false), ret))
		if !slices.IsSortedFunc(kept, func(a, b Version) int { return compareVersions(&a, &b) }) {
			t.Fatalf("kept %v is out of order", kept)
		}
		for at := max(ret.From, 1); at <= 18; at++ {
			now := ret.Before + int64(r.IntN(5))
			got := Visible(Merge([]Source{FromSlice(kept, false), FromSlice(older, false)}, false), at, now, false)
			checkSource(t, fmt.Sprintf("at %d of %+v", at, ret.From), got, visibleAt(all, at, now))
		}
		// A second merge changes nothing.
		checkSource(t, "merged twice", Retained(FromSlice(kept, false), ret), kept)
	}
}

// Until sync has noted that a key was deleted or has expired, a merge keeps that, but not the value.
func TestRetainedUnnoted(t *testing.T) {
	in := []Version{
		{Key: []byte("\x00a"), Rev: 3, Deleted: true},
		{Key: []byte("\x00b"), Rev: 4, Value: []byte("w"), Size: 1, Expires: 5},
		{Key: []byte("\x00c"), Rev: 1, Deleted: true},
	}
	want := []Version{in[0], {Key: in[1].Key, Rev: 4, Deleted: true}}
	src := Retained(FromSlice(in, false), Retention{
		From: 9, Before: 9, Bottom: func([]byte) bool { return true }, Unnoted: func(v *Version) bool { return v.Rev > 1 },
	})
	checkSource(t, "noted up to 1", src, want)
}
