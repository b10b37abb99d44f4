package syncer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
)

// A clockWatcher is a store that calls onClock whenever a reader asks for the time.
type clockWatcher struct {
	*local.DB
	onClock func()
}

type watchedTx struct {
	history.Tx
	history.Lister
	onClock func()
}

func (c clockWatcher) View(ctx context.Context, f func(engine.Tx) error) error {
	return c.DB.View(ctx, func(tx engine.Tx) error { return f(watchedTx{tx.(history.Tx), tx.(history.Lister), c.onClock}) })
}

func (tx watchedTx) Now() time.Time {
	tx.onClock()
	return tx.Tx.Now()
}

// A restore lasts even if the temporary directory fails while Restored is sorting there.
func TestRestoredWithFailingTempDir(t *testing.T) {
	defer func(pending int, memory int64) { maxPendingWants, wantSortMemory = pending, memory }(maxPendingWants, wantSortMemory)
	maxPendingWants, wantSortMemory = 10, 16<<10
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)

	open := func(value string, keys int) *local.DB {
		db := local.Memory(local.Options{})
		t.Cleanup(func() { db.Close() })
		err := db.Update(t.Context(), func(tx engine.Tx) (err error) {
			for i := range keys {
				err = errors.Join(err, tx.Set(fmt.Sprint(value[:1], i), []byte(value)))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return db
	}
	restored, old, peer := open("good", 1000), open("bad", 1000), open("none", 0)
	syncOnce(t, old, peer)
	want := contentOf(t, restored)

	compared := 0
	failing := clockWatcher{restored, func() {
		if compared++; compared == 3*maxPendingWants {
			os.Remove(temp)
		}
	}}
	if n, err := Restored(t.Context(), failing, old); n != 2000 || err != nil {
		t.Fatalf("Restored() = %d, %v, want 2000", n, err)
	}
	syncOnce(t, restored, peer)
	if got := contentOf(t, peer); !maps.Equal(got, want) {
		t.Errorf("after the sync, the peer has %d keys, want the %d restored ones", len(got), len(want))
	}
}
