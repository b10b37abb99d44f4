package syncer

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
)

// A queue returns its keys by revision and id, wherever it has kept them, and holds only a few of
// them at a time.
func TestKeyQueue(t *testing.T) {
	defer func(pending, perCall int, memory int64) {
		maxPendingKeys, maxKeys, keySortMemory = pending, perCall, memory
	}(maxPendingKeys, maxKeys, keySortMemory)
	maxPendingKeys, maxKeys, keySortMemory = 50, 20, 16<<10

	var added []queuedKey
	for i := range 3000 {
		added = append(added, queuedKey{id: fmt.Sprintf("=\x00%05d", i), rev: engine.Rev(i*7%300) << (i % 3 * 24), mayConflict: i%5 == 0})
	}
	added = append(added, queuedKey{id: "=" + strings.Repeat("x", engine.MaxKeySize-1), rev: 7})
	sorted := slices.SortedStableFunc(slices.Values(added), func(a, b queuedKey) int { return cmp.Compare(a.rev, b.rev) })

	dir := t.TempDir()
	for temp, maxHeld := range map[string]int{dir: maxPendingKeys, filepath.Join(dir, "missing"): len(added)} {
		t.Setenv("TMPDIR", temp)
		var q keyQueue
		held := 0
		for _, w := range added {
			q.add(w)
			held = max(held, len(q.pending))
		}
		q.sort()
		var got []queuedKey
		for {
			front, err := q.peek()
			if err != nil {
				t.Fatal(err)
			}
			if least := min(maxKeys+1, len(added)-len(got)); len(front) < least {
				t.Fatalf("%s: peek() returned %d keys, want at least %d", temp, len(front), least)
			}
			if len(front) == 0 {
				break
			}
			held = max(held, len(front))
			count := min(len(front), 13)
			got = append(got, front[:count]...)
			q.drop(count)
		}
		if !slices.Equal(got, sorted) {
			t.Errorf("%s: the queue returned other keys than were added, or in another order", temp)
		}
		if held > maxHeld {
			t.Errorf("%s: the queue held %d keys in memory, want at most %d", temp, held, maxHeld)
		}
		if files, _ := os.ReadDir(dir); len(files) > 0 {
			t.Errorf("%s: a kill would leave the file %s", temp, files[0].Name())
		}
		q.reset()
	}
}

// The other side of a pipe hangs up on a call that is too long, however often it is repeated.
func TestRequestsFitInAFrame(t *testing.T) {
	id := "=" + strings.Repeat("x", engine.MaxKeySize-1)
	n := len(requestsFor(slices.Repeat([]queuedKey{{id: id}}, 3000)))
	if n == 0 || n*len(id) > maxFrame {
		t.Errorf("requestsFor() returns %d requests of %d bytes, but a frame takes %d bytes", n, len(id), maxFrame)
	}
}
