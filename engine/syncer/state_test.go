package syncer

import (
	"errors"
	"iter"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"kvsh/engine"
	"kvsh/engine/history"
)

// Long keys are visited last. That must not hide an error at the last of the other keys.
func TestPendingNotesStopAtAnError(t *testing.T) {
	all := authoredStores(t, "ada", "bob")
	mustSet(t, all[0], "synced")
	syncOnce(t, all[0], all[1])
	mustSet(t, all[0], strings.Repeat("a", engine.MaxKeySize), "z")

	errFull := errors.New("full")
	err := PendingNotes(t.Context(), all[0], func(e engine.Entry) error {
		if strings.HasSuffix(e.Key, "\x00z") {
			return errFull
		}
		return nil
	})
	if !errors.Is(err, errFull) {
		t.Errorf("PendingNotes() = %v, want %v", err, errFull)
	}
}

// A reusingTx overwrites the key of each entry as soon as history.Lister allows.
type reusingTx struct{ engine.Tx }

func (tx reusingTx) Latest(from, to string, keysOnly bool) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		buf := make([]byte, 100)
		for e, err := range history.Latest(tx.Tx, from, to, keysOnly) {
			e.Key = unsafe.String(&buf[0], copy(buf, e.Key))
			if !yield(e, err) {
				return
			}
		}
	}
}

func TestForEachKeyWithReusedKeys(t *testing.T) {
	stores := authoredStores(t, "ada", "bob")
	want := []string{"a", "b", "c"}
	mustSet(t, stores[0], want...)
	if err := Sync(t.Context(), stores[0], stores[1], Options{Once: true}); err != nil {
		t.Fatal(err)
	}

	var got []string
	err := stores[0].View(t.Context(), func(tx engine.Tx) error {
		return new(storeState).forEachKey(reusingTx{tx}, func(k *keyState) bool {
			got = append(got, k.clone().keyName().Key)
			return true
		})
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("forEachKey() visits %q, %v, want %q", got, err, want)
	}
}
