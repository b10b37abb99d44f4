package tab

import (
	"fmt"
	"iter"
	"strings"
	"testing"
	"time"

	"kvsh/cmd/internal/query"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/repl"
	"kvsh/scripts/search"
)

// The levels are those that a walk over all keys finds, and what lies between
// the first and the greatest is all there is.
func TestLevelsLaw(t *testing.T) {
	random := search.Rand(t)
	parts := []string{"a", "b", "user", ":", "/", ".", "\xff", "世", "x y", "1", "2"}
	some := func(n int) string {
		var b strings.Builder
		for range random.IntN(n) {
			b.WriteString(parts[random.IntN(len(parts))])
		}
		return b.String()
	}
	for range 30 {
		store := local.Memory(local.Options{})
		keys := map[string]bool{}
		if err := store.Update(t.Context(), func(tx engine.Tx) error {
			for range random.IntN(60) {
				key := "k" + some(7)
				keys[key] = true
				if err := tx.Set(key, nil); err != nil {
					return err
				}
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		for range 10 {
			prefix := "k" + some(4)
			want := map[string]bool{} // level, or key; whether more follows
			for key := range keys {
				if rest, ok := strings.CutPrefix(key, prefix); ok {
					if i := strings.IndexAny(rest, query.Separators); i >= 0 {
						want[prefix+rest[:i+1]] = true
					} else {
						want[key] = false
					}
				}
			}
			var found repl.Completion
			if err := store.View(t.Context(), func(tx engine.Tx) (err error) {
				found, err = levels(tx, prefix, time.Now().Add(time.Hour))
				return err
			}); err != nil {
				t.Fatal(err)
			}
			if len(found.Candidates) != len(want) || found.Greatest != "" {
				t.Fatalf("levels of %q = %v, want %v", prefix, found.Candidates, want)
			}
			for i, c := range found.Candidates {
				if partial, ok := want[c.Text]; !ok || partial != c.Partial {
					t.Errorf("levels of %q have %q, partial %v; want %v", prefix, c.Text, c.Partial, want)
				}
				if i > 0 && found.Candidates[i-1].Text >= c.Text {
					t.Errorf("levels of %q are not sorted: %v", prefix, found.Candidates)
				}
			}
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A readCounter is a transaction that can only scan and count. It adds up the keys that both visit.
type readCounter struct {
	engine.Tx // nil
	source    engine.Tx
	keys      int64
}

func (c *readCounter) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		for e, err := range c.source.Scan(r) {
			c.keys++
			if !yield(e, err) {
				return
			}
		}
	}
}

func (c *readCounter) Count(r engine.Range) (int64, error) {
	n, err := c.source.Count(r)
	c.keys += n
	return n, err
}

// Tab reads no more keys if a large level grows, or if there are more levels than it shows.
func TestLevelsReadFewKeys(t *testing.T) {
	keysRead := func(levelCount, firstLevelSize int) int64 {
		store := local.Memory(local.Options{})
		defer store.Close()
		var keys []string
		for i := range firstLevelSize {
			keys = append(keys, fmt.Sprint("first:", i))
		}
		for i := range 2 * levelCount {
			keys = append(keys, fmt.Sprintf("level%04d:%d", i/2, i%2))
		}
		var counter readCounter
		err := store.Update(t.Context(), func(tx engine.Tx) error {
			for _, key := range keys {
				if err := tx.Set(key, nil); err != nil {
					return err
				}
			}
			counter = readCounter{source: tx}
			deadline := time.Now().Add(time.Hour)
			found, err := levels(&counter, "", deadline)
			describeKeys(&counter, found.Candidates, true, deadline)
			greatest := keys[len(keys)-1]
			if len(found.Candidates) != completionLimit || found.Greatest != greatest {
				t.Errorf("levels() = %d candidates up to %q, want %d up to %q",
					len(found.Candidates), found.Greatest, completionLimit, greatest)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return counter.keys
	}
	small, large := keysRead(completionLimit+1, countLimit+1), keysRead(2*completionLimit, 3*countLimit)
	if large != small {
		t.Errorf("Tab reads %d keys of the large database, want %d as of the small one", large, small)
	}
}
