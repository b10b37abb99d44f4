package local

import (
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
)

// A revision keeps its keys with a TTL when the history begins at a commit whose clock was ahead.
func TestPastExpiryAfterWrongClock(t *testing.T) {
	for name, purge := range map[string]bool{"trimmed by age": false, "purged with the wrong clock": true} {
		t.Run(name, func(t *testing.T) {
			l := newLife(t)
			start := l.now
			day := func(n int) { l.now = start.Add(time.Duration(n) * (oneDay + time.Minute)) }
			l.set("before", l.value(10, 5*oneDay))
			day(20)
			l.set("x", l.value(0, 0))
			if purge {
				l.compact(new(time.Duration))
			}
			day(2)
			l.set("x", l.value(0, 0))
			day(3)
			l.set("after", l.value(10, time.Hour))
			want := fixture.Merged(l.state, nil)
			for n := 23; n <= 30; n++ {
				day(n)
				l.set("x", l.value(0, 0))
				l.compact(nil)
				got, _, err := fixture.Dump(l.db, 4)
				if d := fixture.Differ(got, want); err != nil || d != "" {
					t.Fatalf("revision 4 on day %d: %v %s", n, err, d)
				}
			}
			for range 4 {
				l.tick(oneDay)
			}
			if keys, _, err := l.db.Expired(t.Context()); err != nil || keys != 0 {
				t.Errorf("Expired after revision 4 has left the history = %d, %v, want 0", keys, err)
			}
		})
	}
}

// The clock alone erases no expired key, even on a full disk. Two small writes a day apart are enough to free the space.
func TestFullDiskOfExpiredKeys(t *testing.T) {
	l := newLife(t)
	l.set("page", l.value(100_000, time.Hour))
	l.compact(new(time.Duration))
	l.disk.capacity = l.disk.used()
	l.now = l.now.Add(100 * oneDay)
	l.compact(new(time.Duration))
	if keys, size, err := l.db.Expired(t.Context()); err != nil || keys != 1 || size < 100_000 {
		t.Fatalf("Expired = %d, %d, %v, want the page", keys, size, err)
	}
	l.disk.capacity += 16 << 10
	for range 2 {
		l.now = l.now.Add(oneDay)
		if err := l.db.Update(t.Context(), func(tx engine.Tx) error { return tx.Set("a", nil) }); err != nil {
			t.Fatal(err)
		}
	}
	l.compact(new(time.Duration))
	if size := l.disk.size(); size > 5000 {
		t.Errorf("the database still takes %d bytes", size)
	}
}
