package eval

import (
	"fmt"
	"reflect"
	"sync"
	"testing"
	"time"

	"kvsh/cmd/internal/query/syntax"
)

// parse returns the tree of some arguments of --where. The age -7d is 2026-03-05T10:00:00Z.
func parse(t *testing.T, args ...string) *syntax.Tree {
	t.Helper()
	tree := &syntax.Tree{}
	for _, arg := range args {
		var err error
		tree, err = tree.And(arg, time.Unix(1772704800, 0).Add(7*24*time.Hour))
		if err != nil {
			t.Fatal(err)
		}
	}
	return tree
}

// Under the race detector, this also catches a write that leaves the tree equal.
func TestOneTreeServesConcurrentScans(t *testing.T) {
	args := []string{
		"(n<>200 or n between 1 and 3 or due<now() or w like 'a*' or w='a*' or w=[ab]da)",
		"w not in 3,03,a%,ada|bob,2026-03,null,b?b,-7d,true",
		"(items.n>1 or items.w=ada or n!=w*n)",
	}
	tree := parse(t, args...)
	scan := func(m *Machine, year int) (selected []string) {
		m.SetNow(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC))
		for i, text := range similarTexts {
			value := fmt.Appendf(nil, `{"n":%q,"w":%[1]q,"due":%[1]q,"items":[{"n":%d},{"w":%[1]q}]}`, text, i%3)
			if m.Selects(t.Context(), text, value) {
				selected = append(selected, text)
			}
		}
		return selected
	}
	var group sync.WaitGroup
	for year := 2024; year < 2030; year++ {
		alone := NewMachine(parse(t, args...))
		want := scan(alone, year)
		group.Go(func() {
			m := NewMachine(tree)
			if got := scan(m, year); !reflect.DeepEqual(got, want) || !reflect.DeepEqual(m.Seen, alone.Seen) {
				t.Errorf("in %d, the shared tree selects %q with %+v, want %q with %+v", year, got, m.Seen, want, alone.Seen)
			}
		})
	}
	group.Wait()
	if !reflect.DeepEqual(tree, parse(t, args...)) {
		t.Error("the scans have changed the tree")
	}
}
