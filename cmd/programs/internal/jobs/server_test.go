package jobs

import (
	"testing"
	"testing/synctest"
	"time"
)

// A stopped worker waits as long as the server keeps accepting results, and recordGrace longer.
func TestGraceFollowsTheLastResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, results := range []int{0, 1, 32} {
			var w Worker
			go func() {
				for range results {
					time.Sleep(time.Second)
					w.lastRecorded.Store(new(time.Now()))
				}
			}()
			begin := time.Now()
			w.awaitGrace(t.Context())
			if got, want := time.Since(begin), time.Duration(results)*time.Second+recordGrace; got != want {
				t.Errorf("with %d results, the grace ends after %v, want %v", results, got, want)
			}
		}
	})
}
