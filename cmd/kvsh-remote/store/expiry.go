package store

import (
	"time"

	"kvsh/engine"
)

// An expiryRule says what becomes of a transaction if a key that it has read expires before the
// commit.
type expiryRule int

const (
	// renewalConflicts is the rule of Update. An expiry is a conflict only if the transaction would
	// bring the key back, because a del may have found it missing meanwhile, and committed nothing.
	// In a local database, that del would have waited for the write lock.
	renewalConflicts expiryRule = iota

	// expiryConflicts is the rule of Begin, whose transaction may stay open for any time.
	expiryConflicts

	// expiryIgnored is for writes whose values come from outside the database. They cannot bring
	// an expired value back.
	expiryIgnored
)

// maxExpiryRestarts is how often an Update starts again because of renewalConflicts. That suffices
// for a few keys. A bulk write would meet another expiry in every try, so it then takes effect as
// of its reads.
const maxExpiryRestarts = 2

// IgnoreExpiries declares that the values which the transaction writes come from outside the
// database. Package syncer calls it too.
func (t *tx) IgnoreExpiries() { t.onExpiry = expiryIgnored }

// applyExpiryRule returns engine.ErrConflict if t.onExpiry forbids a commit now. It counts the
// restarts of an Update in contest.
func (t *tx) applyExpiryRule(now time.Time, contest *Contest) error {
	switch t.onExpiry {
	case expiryConflicts:
		if t.reads.hasExpired(now) {
			return engine.Errorf(engine.ErrConflict, "a key that the transaction read has expired")
		}
	case renewalConflicts:
		if contest.expiryRestarts < maxExpiryRestarts && t.renewsExpiredKey(now) {
			contest.expiryRestarts++
			return engine.Errorf(engine.ErrConflict, "a key that the transaction renews has expired")
		}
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
