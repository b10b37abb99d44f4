package store

import (
	"time"

	"kvsh/engine"
)

// An expiryRule says what becomes of a transaction if a key that it has read expires before the
// commit.
type expiryRule int

const (
	// expiryAsIfLocked is the rule of Update. In a directory, an Update holds the write lock, and
	// takes effect at the time of its reads. So it may renew a key that expires while it runs,
	// but no other writer can have found that key missing. A server has no such lock, so a late
	// renewal conflicts with every other write instead. Other expiries are no conflict.
	expiryAsIfLocked expiryRule = iota

	// expiryConflicts is the rule of Begin, whose transaction may stay open for any time.
	expiryConflicts

	// expiryIgnored is for writes whose values come from outside the database. They cannot bring
	// an expired value back.
	expiryIgnored
)

// IgnoreExpiries declares that the values which the transaction writes come from outside the
// database. Package syncer calls it too.
func (t *tx) IgnoreExpiries() { t.onExpiry = expiryIgnored }

// applyExpiryRule returns engine.ErrConflict, or extends the reads of c, if t.onExpiry requires it.
func (t *tx) applyExpiryRule(c *Transaction) error {
	switch {
	case t.onExpiry == expiryConflicts && t.reads.hasExpired(c.Now):
		return engine.Errorf(engine.ErrConflict, "a key that the transaction read has expired")
	case t.onExpiry == expiryAsIfLocked && t.renewsExpiredKey(c.Now):
		c.reads.add(allKeys, nil)
	}
	return nil
}

// renewsExpiredKey reports whether the transaction gives a value to a key that existed when it was
// read, but has expired by now.
func (t *tx) renewsExpiredKey(now time.Time) bool {
	for ikey, e := range t.writes {
		expires := earlier(t.reads.keys[ikey], t.reads.scanned[ikey])
		hasExpired := !expires.IsZero() && !expires.After(now)
		if hasExpired && e.Live(now) {
			return true
		}
	}
	return false
}
