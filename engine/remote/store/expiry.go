package store

import (
	"time"

	"kvsh/engine"
)

// A commit is checked for conflicts against the server's log, but the expiry of a key leaves no
// trace there. So the client checks for expiries itself, just before it commits. This is the race
// that it guards against:
//
//	1. Client A reads a key, in order to extend its TTL.
//	2. The key expires.
//	3. Client B runs del, finds the key missing, and so commits nothing.
//	4. Client A commits without a conflict, and the key is back despite the del.
//
// In a local database, that del would have waited for A's write lock.

// An expiryRule says what becomes of a transaction if a key that it has read expires before the
// commit.
type expiryRule int

const (
	// renewalConflicts is the rule of Store.Update. An expiry is a conflict only if the transaction
	// would bring the key back, as in the race above.
	renewalConflicts expiryRule = iota

	// expiryConflicts is the rule of Store.Begin, whose transaction may stay open for any time. An
	// expiry is a conflict even if the transaction does not write that key.
	expiryConflicts

	// expiryIgnored is for writes whose values come from outside the database. They cannot bring
	// an expired value back.
	expiryIgnored
)

// maxExpiryRestarts is how often an Update starts again because of renewalConflicts. That suffices
// for a few keys. A bulk write could meet another expiry in every try, so after these restarts it
// commits as if nothing had expired since its reads.
const maxExpiryRestarts = 2

// IgnoreExpiries lets the transaction commit even if keys that it has read expire. The caller
// thereby declares that the written values come from outside the database. Package syncer calls it
// too.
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
		// The key may have been read by name, by a scan, or both. The zero time means no expiry.
		expires := earlier(t.reads.keys[ikey], t.reads.scanned[ikey])
		hasExpired := !expires.IsZero() && !expires.After(now)
		if hasExpired && e.Live(now) {
			return true
		}
	}
	return false
}
