package redis

import (
	"runtime"
	"testing"
	"time"

	"kvsh/scripts/redistest"
)

func TestRenewalOvertakesASlowBatch(t *testing.T) {
	t.Parallel()
	b := openBackend(t, redistest.Start(t).Addr())
	isHeld, resume := make(chan struct{}), make(chan struct{})
	defer close(resume)
	hold := func(*conn, any) error { close(isHeld); <-resume; return nil }
	go func() { _, _ = b.doAnd(t.Context(), hold, "PING") }()
	<-isHeld
	renewed := make(chan error, 1)
	go func() {
		_, err := b.Lock(t.Context(), "job", "me", time.Minute)
		renewed <- err
	}()
	for ; len(renewed) == 0; runtime.Gosched() {
		if b.shared.hasNext() {
			t.Fatal("the renewal waits for the other batch")
		}
	}
	if err := <-renewed; err != nil {
		t.Error(err)
	}
}
