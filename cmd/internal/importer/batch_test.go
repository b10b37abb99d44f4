package importer

import (
	"errors"
	"iter"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
)

func TestLoadBatchesKeepsEarlierBatches(t *testing.T) {
	db := newStore(t, record("", "d", "old"))
	in := newInput(t, record("", "a", "1")+record("", "b", "2")+record("", "c", "3")+record("", "d", "4"), Options{})
	total, err := LoadBatches(in.Writes(), 2, func(batch iter.Seq2[engine.Write, error]) (engine.LoadResult, error) {
		return db.Load(t.Context(), batch, engine.Fail)
	})
	if total.Added != 2 || !errors.Is(err, engine.ErrExists) || !strings.HasSuffix(err.Error(), "up to revision 2") {
		t.Errorf("LoadBatches() = %+v, %v, want 2 added and an error that names revision 2", total, err)
	}
	if got, want := contents(t, db), []string{"/a=1", "/b=2", "/d=old"}; !slices.Equal(got, want) {
		t.Errorf("the keys = %q, want %q", got, want)
	}
}
