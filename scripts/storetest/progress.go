package storetest

import (
	"errors"
	"fmt"
	"testing"

	"kvsh/engine"
	"kvsh/engine/progress"
	"kvsh/engine/remote/store"
)

// Progress checks that a scan of many pages reports its progress, in both directions. The total
// must be known from the first key on, and the last report must count all keys. s must be empty.
func Progress(t *testing.T, s *store.Store) {
	t.Helper()
	const keys, most = 12_000, 2000 // most is the number of keys in one transaction
	for from := 0; from < keys; from += most {
		err := s.Update(t.Context(), func(tx engine.Tx) (err error) {
			for i := range most {
				err = errors.Join(err, tx.Set(fmt.Sprintf("%05d", from+i), nil))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	// The range leaves out the first 100 keys, which must not count toward the total.
	for _, reverse := range []bool{false, true} {
		var last progress.Progress
		ctx := progress.With(t.Context(), func(p progress.Progress) { last = p })
		read := 0
		err := s.View(ctx, func(tx engine.Tx) error {
			for _, err := range tx.Scan(engine.Range{From: "00100", Reverse: reverse}) {
				if err != nil {
					return err
				}
				read++
				if read == 1 && (last.Total != keys-100 || last.Done == 0 || last.Done == last.Total) {
					t.Errorf("after the first keys, the progress is %+v, want a part of %d", last, keys-100)
				}
			}
			return nil
		})
		if want := (progress.Progress{Doing: "read", Done: keys - 100, Total: keys - 100}); err != nil || read != keys-100 || last != want {
			t.Errorf("reverse %t: %d keys were read, and the progress is %+v, want %+v: %v", reverse, read, last, want, err)
		}
	}
}
