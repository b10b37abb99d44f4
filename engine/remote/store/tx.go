package store

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote"
)

// emptyRev is the revision of a database before its first commit.
const emptyRev engine.Rev = 0

var errEnded = fmt.Errorf("transaction: %w", engine.ErrClosed)

// A tx is a transaction in one column family. It implements engine.Tx.
//
// It reads the state at one revision, its snapshot, and keeps its writes in memory until the
// commit. The server has only the newest version of each key, so older versions come from the log.
//
// An internal key (ikey) is the name of the column family, NUL, and the key.
type tx struct {
	*txCore
	ctx    context.Context
	family string
}

// A txCore is the state that a transaction shares among all column families.
type txCore struct {
	store *Store
	done  bool // the transaction has ended

	// These options say whether and how the transaction commits.
	readOnly       bool
	commitsIfEmpty bool         // make a revision even without writes
	meansToWrite   bool         // wait for the replicas even without writes
	onExpiry       expiryRule   // what happens if a key that was read expires before the commit
	stampAfter     engine.Stamp // the commit gets a later stamp than this

	// overwrite, if not nil, says which changes to the keys that were read are no conflict.
	// MeanToOverwrite sets both fields.
	overwrite   *remote.Overwrite
	isProtected func(value []byte) bool

	// begin chooses the snapshot. It sets either beginErr, or hasBegun and the fields after it.
	beginErr error
	hasBegun bool
	id       uint64       // the ID of the database
	rev      engine.Rev   // the revision that reads see
	stamp    engine.Stamp // the stamp of rev
	now      time.Time    // the time that decides which keys have expired

	// The commit checks the reads for conflicts, sends the writes, and calls onCommit.
	reads      readSet
	writes     map[string]engine.Entry // by internal key
	writeBytes int
	onCommit   []func(engine.Rev)

	// These caches save round trips to the server.
	laterChanges
	windowState
	fetched     versionCache
	prefetch    prefetchState
	oldVersions map[keyAtRev]engine.Entry // old versions that ChangedKeys and ReadPast have read

	// scanProgress is where the running scan reports its progress, or nil.
	scanProgress context.Context
}

// internalKey joins a column family and a key.
func internalKey(family, key string) string { return family + "\x00" + key }

// internalKeys joins each pair of a column family and a key.
func internalKeys(pairs [][2]string) []string {
	ikeys := make([]string, len(pairs))
	for i, pair := range pairs {
		ikeys[i] = internalKey(pair[0], pair[1])
	}
	return ikeys
}

// A keyAtRev is an internal key at a revision.
type keyAtRev struct {
	ikey string
	rev  engine.Rev
}

// Rev implements engine.Tx. It begins the transaction if necessary, and returns 0 if that fails.
func (t *tx) Rev() engine.Rev {
	_ = t.begin() // The error stays in t.beginErr, and fails the transaction.
	return t.rev
}

// Now implements engine.Tx. It begins the transaction first, because a TTL counts from this time,
// and the wait for the server must not shorten it.
func (t *tx) Now() time.Time {
	if t.now.IsZero() {
		_ = t.begin() // The error stays in t.beginErr, and fails the transaction.
	}
	return t.now
}

func (t *tx) In(family string) engine.Tx { return &tx{t.txCore, t.ctx, family} }

func (t *tx) WithContext(ctx context.Context) engine.Tx { return &tx{t.txCore, ctx, t.family} }

func (t *tx) OnCommit(fn func(engine.Rev)) { t.onCommit = append(t.onCommit, fn) }

// moveSnapshot makes a read-only transaction that has read nothing yet see an earlier revision.
func (t *txCore) moveSnapshot(rev engine.Rev) { t.rev, t.logReadTo = rev, rev }

func (t *txCore) end() { t.done = true }

// usable returns an error if the transaction cannot be used.
func (t *tx) usable() error {
	if t.done {
		return errEnded
	}
	return errors.Join(engine.CheckFamily(t.family), t.ctx.Err())
}

// publicEntry converts an entry for use outside this package. It removes the column family from the
// key, and copies the value so that the caller owns it.
func publicEntry(e engine.Entry, keysOnly bool) engine.Entry {
	_, e.Key, _ = strings.Cut(e.Key, "\x00")
	if keysOnly || e.Deleted {
		e.Value = nil
	} else {
		// An empty value must not become nil.
		e.Value = append([]byte{}, e.Value...)
	}
	return e
}

func (t *tx) Get(key string) (engine.Entry, error) {
	if err := errors.Join(t.usable(), engine.CheckKey(key)); err != nil {
		return engine.Entry{}, err
	}

	ikey := internalKey(t.family, key)
	e, isOwnWrite := t.writes[ikey]
	if !isOwnWrite {
		found, err := t.versions([]string{ikey})
		if err != nil {
			return engine.Entry{}, err
		}
		e = found[0]
	}

	if !e.Live(t.now) {
		return engine.Entry{}, engine.ErrNotFound
	}
	return publicEntry(e, false), nil
}

// laterChanges describes the keys that others have changed since the snapshot of a transaction.
// Its maps are indexed by internal key.
type laterChanges struct {
	// logReadTo is the revision up to which the log has been read.
	logReadTo engine.Rev

	// snapshotVersions has the version that each changed key has in the snapshot.
	snapshotVersions map[string]engine.Entry

	// endTimes has the expiry of each changed key as of revision logReadTo, or the zero time if the
	// key is deleted. Values without a TTL are left out.
	endTimes map[string]time.Time
}

// catchUp reads the log up to a revision, and adds its changes to t.laterChanges.
func (t *tx) catchUp(newest engine.Rev) error {
	return t.store.scanLog(t.ctx, t.logReadTo, newest, func(r *Record) error {
		for _, c := range r.Changes {
			// Only the first change of a key has overwritten the snapshot's version.
			if _, ok := t.snapshotVersions[c.Old.Key]; !ok {
				t.snapshotVersions[c.Old.Key] = c.Old
			}

			if c.New.Deleted || !c.New.Expires.IsZero() {
				// Without the clone, the key would keep the whole record in memory.
				t.endTimes[strings.Clone(c.New.Key)] = c.New.Expires
			} else {
				delete(t.endTimes, c.New.Key)
			}
		}
		t.logReadTo = r.Rev
		return nil
	})
}

// hasEnded reports whether a key that catchUp has seen is deleted as of logReadTo, or has expired
// by a time. It is false for a key that has not changed since the snapshot.
func (t *tx) hasEnded(ikey string, now time.Time) bool {
	end, ok := t.endTimes[ikey]
	return ok && !end.After(now)
}
