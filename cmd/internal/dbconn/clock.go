package dbconn

import "time"

// A txClock measures how long a transaction has been open. The engine's time stands still in a
// transaction, so that its reads are repeatable, but a TTL has to count from its command.
type txClock struct {
	now   func() time.Time
	began time.Time
	age   time.Duration // at the latest tick
}

// clockTick is the least step of a txClock. It lets the lines of a quick script share one time.
const clockTick = 100 * time.Millisecond

func (c *Conn) startClock() txClock {
	now := c.Now
	if now == nil {
		now = time.Now
	}
	// Round drops the monotonic reading, which would not count the time of a suspend.
	return txClock{now: now, began: now().Round(0)}
}

// Age returns what to add to the time of t to get the time of the running command. t may be nil.
func (t *Tx) Age() time.Duration {
	if t == nil {
		return 0
	}
	elapsed := t.clock.now().Sub(t.clock.began).Truncate(time.Millisecond)
	if elapsed >= t.clock.age+clockTick {
		t.clock.age = elapsed
	}
	return t.clock.age
}
