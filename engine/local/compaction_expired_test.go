package local

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
)

// The clock alone erases no expired key, unless Keep is 0. Then it frees the space even on a full disk.
func TestFullDiskOfExpiredKeys(t *testing.T) {
	l := newLife(t)
	l.set("page", l.value(100_000, time.Hour))
	l.set("session", l.value(10, 200*oneDay))
	l.compact(new(time.Duration))
	l.now = l.now.Add(100 * oneDay)
	for _, keep := range []*time.Duration{nil, new(time.Second)} {
		l.compact(keep)
		if keys, size, err := l.db.Expired(t.Context()); err != nil || keys != 1 || size < 100_000 {
			t.Fatalf("Expired = %d, %d, %v, want the page", keys, size, err)
		}
	}
	l.disk.capacity = l.disk.used() + 2*diskBlock + smallParity // for the table with the session, and its parity
	l.compact(new(time.Duration))
	if got, _, err := fixture.Dump(l.db, engine.Newest); err != nil || len(got) != 1 {
		t.Errorf("the database has %v, %v, want the session", got, err)
	}
	if size := l.disk.size(); size > 5000+smallParity {
		t.Errorf("the database still takes %d bytes", size)
	}
}

// After Compact has erased expired keys, a copy that still has them can be continued.
func TestPurgedSourceContinuesCopy(t *testing.T) {
	l := newLife(t)
	l.set("page", l.value(10, time.Hour))
	send := func() {
		t.Helper()
		var stream bytes.Buffer
		if _, err := l.db.Send(t.Context(), &stream, nil, false); err != nil {
			t.Fatal(err)
		}
		if _, err := Receive(t.Context(), "copy.kv", &stream, nil, false, l.options()); err != nil {
			t.Fatal(err)
		}
	}
	send()
	copied := mustOpen(t, "copy.kv", l.options())
	err := copied.changeManifest(t.Context(), func(next *manifest.Manifest) error {
		next.Set(settingCompared, "") // as after a first send with answers
		return nil
	})
	if err := errors.Join(err, copied.Close()); err != nil {
		t.Fatal(err)
	}
	l.now = l.now.Add(2 * time.Hour)
	l.compact(new(time.Duration))
	send()
}
