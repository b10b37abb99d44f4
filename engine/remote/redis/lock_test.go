package redis

import (
	"runtime"
	"strings"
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

// A client whose first command is a lock obeys the setting acks.
func TestFirstLockObeysStoredAcks(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	if err := openBackend(t, server.Addr()).SetSetting(t.Context(), "acks", "1"); err != nil {
		t.Fatal(err)
	}
	_, err := openBackend(t, server.Addr()).Lock(t.Context(), "job", "me", time.Minute)
	if err == nil || !strings.Contains(err.Error(), "too few replicas") {
		t.Errorf("Lock() without a replica = %v, want too few replicas", err)
	}
}
