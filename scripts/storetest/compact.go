package storetest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/remote/store"
)

// Compact checks what Store.Compact removes with each kind of limit, and that it hides no conflict
// from an open transaction. open returns a new database that uses the given clock.
func Compact(t *testing.T, open func(now func() time.Time) *store.Store) {
	t.Helper()
	const cached = 1100 // more than one batch of a trim
	ctx, now := t.Context(), time.Now().Add(-100*time.Hour).Truncate(24*time.Hour)
	s := open(func() time.Time { return now })
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	// Revision 1 has keys that expire after a minute, and the first value of the token.
	must(s.Update(ctx, func(tx engine.Tx) (err error) {
		for i := range cached {
			err = errors.Join(err, tx.SetExpiring(fmt.Sprint("cache", i), []byte("x"), now.Add(time.Minute)))
		}
		return errors.Join(err, tx.Set("token", []byte("1")))
	}))

	// An open transaction reads that value, and the revisions 2 and 3 overwrite it, an hour apart.
	stale, err := s.Begin(ctx)
	must(err)
	defer stale.Rollback()
	_, err = stale.Get("token")
	must(errors.Join(err, stale.Set("copy", nil)))
	for _, value := range []string{"2", "3"} {
		now = now.Add(time.Hour)
		must(engine.Set(ctx, s, "token", []byte(value)))
	}

	// check compacts. It then compares the first revision of the history, how many of two expired
	// keys are still stored, and how many values of the token the server still has.
	check := func(keep *time.Duration, wantFirst engine.Rev, wantExpired int, wantValues int64) {
		t.Helper()
		must(s.Compact(ctx, keep))
		first, _, err := s.Beginning(ctx)
		must(err)
		values, err := s.EachValue(ctx, "", []string{"token"}, func([]byte) {})
		must(err)
		expired := 0
		must(s.View(ctx, func(tx engine.Tx) error {
			for _, key := range []string{"cache0", "cache999"} { // the first and the last in order
				e, err := history.LastVersion(tx, "", key)
				must(err)
				expired += int(min(e.Rev, 1))
			}
			return nil
		}))
		if first != wantFirst || expired != wantExpired || values != wantValues {
			t.Errorf("history begins at %d, with %d expired keys and %d tokens, want %d, %d and %d",
				first, expired, values, wantFirst, wantExpired, wantValues)
		}
	}

	// All commits are on one day, so the store has no proof yet that any time has passed. By
	// default it then removes nothing. With an age it trims the log, but keeps the expired keys.
	// With 0 it adds an empty commit, and removes all history before that.
	check(nil, 1, 2, 3)
	check(new(30*time.Minute), 2, 2, 3) // revision 2 still has the first token as its old value
	check(new(time.Duration), 4, 0, 1)

	if err := stale.Commit(ctx); !errors.Is(err, engine.ErrConflict) {
		t.Errorf("Commit() of a transaction that read the first token = %v, want ErrConflict", err)
	}
}
