package shell

import (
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
