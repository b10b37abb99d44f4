package changes

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/engine"
)

// A hungServer answers no read.
type hungServer struct {
	dbconn.Reader
	reads int
}

func (s *hungServer) View(ctx context.Context, _ func(engine.Tx) error) error {
	s.reads++
	<-ctx.Done()
	return ctx.Err()
}

// A slow follower passes on the writes that it has downloaded, and does not wait for a hung server before each one.
func TestFollowerOfHungServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 20
		writes := func(yield func(engine.Write, error) bool) {
			for i := 0; i < n && yield(engine.Write{Key: "k"}, nil); i++ {
				time.Sleep(serverLag)
			}
		}
		var guard erasureGuard
		var server hungServer
		passed := 0
		for _, err := range guard.guardWrites(t.Context(), &server, 1, writes) {
			if err != nil {
				t.Fatal(err)
			}
			passed++
		}
		if passed != n || server.reads != 1 {
			t.Errorf("passed on %d writes with %d reads of the server, want %d and 1", passed, server.reads, n)
		}
	})
}
