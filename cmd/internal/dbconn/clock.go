package dbconn

import "time"

// A txClock measures how long a transaction has been open. The engine's time stands still in a
// transaction, so that its reads are repeatable. But a TTL has to count from its command: "set
// --ttl 10s", typed a minute after begin, expires 70 seconds after the transaction's time.
type txClock struct {
	now   func() time.Time
	began time.Time
	age   time.Duration // the elapsed time at the latest tick
}

// clockTick is the smallest step by which a txClock advances. It lets the lines of a quick script
// share one time.
const clockTick = 100 * time.Millisecond

func (c *Conn) startClock() txClock {
	now := c.Now
	if now == nil {
		now = time.Now
	}
	// Round drops the monotonic reading, which would not count the time of a suspend.
	return txClock{now: now, began: now().Round(0)}
}

// Age returns how long t has been open, in steps of at least clockTick. Add it to the time of the
// transaction to get the time of the running command. The age of a nil Tx is 0.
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
