package importer

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
)

func TestLoadBatchesKeepsEarlierBatches(t *testing.T) {
	db := newStore(t, record("", "d", "old"))
	in := newInput(t, record("", "a", "1")+record("", "b", "2")+record("", "c", "3")+record("", "d", "4"), Options{})
	total, err := LoadBatches(in.Writes(), 2, func(batch *Batch) (engine.LoadResult, error) {
		return db.Load(t.Context(), batch.Writes, engine.Fail)
	})
	if total.Added != 2 || !errors.Is(err, engine.ErrExists) || !strings.HasSuffix(err.Error(), "up to revision 2") {
		t.Errorf("LoadBatches() = %+v, %v, want 2 added and an error that names revision 2", total, err)
	}
	if got, want := contents(t, db), []string{"/a=1", "/b=2", "/d=old"}; !slices.Equal(got, want) {
		t.Errorf("the keys = %q, want %q", got, want)
	}
}

// A batch can be read again if it fits in memory, and is complete even if it does not.
func TestBatchesAreHeldUpToALimit(t *testing.T) {
	for _, size := range []int{10, maxHeldBytes / 2} {
		writes := func(yield func(engine.Write, error) bool) {
			value := make([]byte, size)
			for i := range byte(5) {
				value[0] = '0' + i
				if !yield(engine.Write{Key: "k", Value: value}, nil) {
					return
				}
			}
		}

		var got []byte
		_, err := LoadBatches(writes, 3, func(batch *Batch) (engine.LoadResult, error) {
			if batch.IsWhole {
				batch.Writes(func(engine.Write, error) bool { return true })
			} else if size == 10 {
				t.Error("a small batch is not whole")
			}
			for w := range batch.Writes {
				got = append(got, w.Value[0])
			}
			return engine.LoadResult{}, nil
		})
		if string(got) != "01234" || err != nil {
			t.Errorf("with values of %d bytes, the batches have %q, %v, want 01234", size, got, err)
		}
	}
}
