package history_test

import (
	"testing"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
)

// Undo does not delete a key whose earlier value forget has erased.
func TestUndoLeavesErasedKey(t *testing.T) {
	ctx, path := t.Context(), t.TempDir()+"/t.kv"
	db, err := local.Open(path, local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, value := range []string{"old", "new"} {
		if err := db.Update(ctx, func(tx engine.Tx) error { return tx.Set("k", []byte(value)) }); err != nil {
			t.Fatal(err)
		}
	}
	if err := local.ForgetEarlier(ctx, path, "", []string{"k"}, func() (engine.Rev, error) { return 2, nil }, local.Options{}); err != nil {
		t.Fatal(err)
	}
	reopened, err := local.Open(path, local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer reopened.Close()
	result, err := history.Undo(ctx, reopened, history.UndoOptions{})
	if err != nil || result.Keys != 0 || len(result.Erased) != 1 {
		t.Errorf("Undo = %+v, %v, want k to be left alone", result, err)
	}
}
