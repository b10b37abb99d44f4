package tab

import (
	"fmt"
	"iter"
	"reflect"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
)

// A queryCounter counts the scans and counts of a transaction.
type queryCounter struct {
	engine.Tx
	scans int
}

func (c *queryCounter) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	c.scans++
	return c.Tx.Scan(r)
}

func (c *queryCounter) Count(r engine.Range) (int64, error) {
	c.scans++
	return c.Tx.Count(r)
}

func TestKeyWindowChangesNoAnswer(t *testing.T) {
	store := local.Memory(local.Options{})
	defer store.Close()
	sizes := map[int]int{3: 2, 10: windowKeys - 1, 11: windowKeys, 12: windowKeys + 1, 150: countLimit + 1}
	err := store.Update(t.Context(), func(tx engine.Tx) error {
		for level := range completionLimit + 10 {
			for i := range max(sizes[level], 1) {
				if err := tx.Set(fmt.Sprintf("item:%d:%d", level, i), []byte("value")); err != nil {
					return err
				}
			}
		}
		deadline := time.Now().Add(time.Hour)
		for _, prefix := range []string{"", "item:", "item:1", "item:10:", "item:11:", "item:12:", "item:150:", "other"} {
			want, _ := levels(tx, prefix, deadline)
			describeKeys(tx, want.Candidates, true, deadline)
			counter := &queryCounter{Tx: tx}
			window := newKeyWindow(counter, prefix)
			got, err := levels(window, prefix, deadline)
			describeKeys(window, got.Candidates, true, deadline)
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("Tab after %q = %v, %v, want %v", prefix, got, err, want)
			}
			if counter.scans > completionLimit/4 {
				t.Errorf("Tab after %q starts %d scans, want at most %d", prefix, counter.scans, completionLimit/4)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
