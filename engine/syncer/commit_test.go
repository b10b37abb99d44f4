package syncer

import (
	"errors"
	"testing"

	"kvsh/engine"
)

// A store without a history.Loader never gets more than maxKeys keys in one transaction.
func TestLargeCommitNeedsLoader(t *testing.T) {
	withoutLoader := struct{ Store }{authoredStores(t, "desk")[0]}
	s := &storeEnd{Store: withoutLoader}
	writeNothing := func(engine.Tx, *storeState, func(engine.Write) bool) error { return nil }
	for keys, want := range map[int]error{maxKeys: nil, maxKeys + 1: engine.ErrConflict} {
		err := s.commit(t.Context(), plainSyncMessage, txSize{keys: keys}, writeNothing)
		if !errors.Is(err, want) {
			t.Errorf("commit of %d keys = %v, want %v", keys, err, want)
		}
	}
}
