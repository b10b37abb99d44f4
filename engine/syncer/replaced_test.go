package syncer

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/engine"
)

// A replacedStore has been replaced by the time that its ID is known, which takes a minute.
type replacedStore struct{ Store }

func (replacedStore) ID(context.Context) (uint64, error) {
	<-time.After(time.Minute)
	return 0, engine.ErrReplaced
}

// A running sync goes on at once after each replacement, however long its round has taken.
func TestNoBackoffAfterAReplacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := Local.Memory("here", time.Now), Local.Memory("there", time.Now)
		defer here.Close()
		defer there.Close()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()

		const replacements = 10
		start, reopened := time.Now(), 0
		o := Options{
			Reopen: func() (Store, Store, error) {
				reopened++
				if reopened < replacements {
					return here, replacedStore{there}, nil
				}
				return here, there, nil
			},
			InSync: func(Arrived, Arrived) { stop() },
		}
		err := Sync(ctx, here, replacedStore{there}, o)
		if paused := time.Since(start) - replacements*time.Minute; !errors.Is(err, context.Canceled) || paused > time.Second {
			t.Errorf("Sync() = %v after pauses of %v, want at most a second", err, paused)
		}
	})
}
