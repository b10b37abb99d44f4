package history_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
)

// A trimmedServer can list the changes of its earliest revision, as a store on a server can.
type trimmedServer struct{ engine.Store }

func (s trimmedServer) View(ctx context.Context, fn func(engine.Tx) error) error {
	return s.Store.View(ctx, func(tx engine.Tx) error { return fn(trimmedServerTx{tx.(history.Tx)}) })
}

type trimmedServerTx struct{ history.Tx }

func (tx trimmedServerTx) Earliest() (engine.Rev, error) {
	earliest, err := tx.Tx.Earliest()
	return earliest + 1, err
}

func TestUndoAtTheStartOfAServerHistory(t *testing.T) {
	r := newSharedRecord(t)
	r.set("lead", "1")
	r.set("lead", "2")
	if err := r.as("lead").Compact(t.Context(), local.CompactOptions{Keep: new(time.Duration)}); err != nil {
		t.Fatal(err)
	}
	r.set("lead", "3")

	for name, test := range map[string]struct {
		options history.UndoOptions
		keys    int64
		err     error
	}{
		"last":     {history.UndoOptions{Last: 1}, 1, nil},
		"again":    {history.UndoOptions{Again: true}, 1, nil},
		"too many": {history.UndoOptions{Last: 913}, 0, engine.ErrHistoryGone},
		"redo":     {history.UndoOptions{Redo: true}, 0, nil},
	} {
		test.options.DryRun = true
		result, err := history.Undo(t.Context(), trimmedServer{r.as("lead")}, test.options)
		if result.Keys != test.keys || !errors.Is(err, test.err) {
			t.Errorf("%s: Undo = %d keys, %v, want %d keys, %v", name, result.Keys, err, test.keys, test.err)
		}
	}
}
