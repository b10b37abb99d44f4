package store

import (
	"context"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/scripts/search"
)

// A countingScanner is a backend with short pages that adds up the sizes of the spans, which is what a scan costs etcd.
type countingScanner struct {
	Backend
	keys    []string
	counted int
}

func (*countingScanner) Head(context.Context) (Head, error) { return Head{First: 1, Newest: 1}, nil }

func (b *countingScanner) Scan(_ context.Context, s Scan) (Page, error) {
	from, _ := slices.BinarySearch(b.keys, s.From)
	to, _ := slices.BinarySearch(b.keys, s.To)
	b.counted += to - from
	end := min(from+10, to)
	p := Page{Newest: 1, Left: to - end}
	for _, key := range b.keys[from:end] {
		p.Entries = append(p.Entries, engine.Entry{Key: key, Rev: 1})
	}
	return p, nil
}

// A dump finds every key, whatever its bytes, without making the server count the rest of the database for each page.
func TestDumpNarrowsItsSpan(t *testing.T) {
	defer func(n int) { maxSpanKeys = n }(maxSpanKeys)
	maxSpanKeys = 100
	r, b := search.Rand(t), new(countingScanner)
	for range 20_000 {
		key := []byte([]string{"\x00", "users\x00"}[r.IntN(2)])
		for range 1 + r.IntN(20) {
			key = append(key, "\x00\x01a\xfe\xff"[r.IntN(5)])
		}
		b.keys = append(b.keys, string(key))
	}
	slices.Sort(b.keys)
	b.keys = slices.Compact(b.keys)
	var got []string
	for e, err := range New(b, Options{}).Entries(t.Context(), 1) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, e.Key)
	}
	if limit := 50 * len(b.keys); !slices.Equal(got, b.keys) || b.counted > limit {
		t.Errorf("Entries() yields %d keys and counts %d, want %d and at most %d", len(got), b.counted, len(b.keys), limit)
	}
}
