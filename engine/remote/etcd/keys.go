package etcd

import (
	"fmt"

	"kvsh/engine"
)

// This file defines how a database is laid out in etcd. A key of the database is stored as its
// newest version: the value or a tombstone, with its revision, its stamp (the timestamp of the
// commit) and its expiry. For example, a commit with revision 7 that sets port in the database app
// writes:
//
//	kvsh/app/h                   the revision 7 and its stamp
//	kvsh/app/d\x00port           the new version
//	kvsh/app/l0000000000000007   the log entry
//
// KEY below is an internal key: the column family (empty in this example), a NUL and the user's
// key. A trim removes old log entries, and the tombstones and expired values that it finds in the
// index of expiries, under expiryPrefix.

// These are the keys of a database. Each follows backend.prefix, which is kvsh/NAME/. They are
// part of the stored format, so none may change. Numbers in a key have 16 hexadecimal digits, so
// that they sort numerically. Numbers in a value are decimal, and separated by spaces.
const (
	// The head, the header of the database, is all keys that begin with headKey; see parseHead.
	headKey     = "h"  // the newest revision and its stamp; every commit compares it, which puts the commits in order
	trimKey     = "hf" // the first revision in the log, and the time before which expired keys may have been removed; see logStart
	idKey       = "hi" // the ID of the database
	turnKey     = "hn" // the client that may commit next; see takeTurn
	lastTurnKey = "ht" // the stamp of the latest commit that had a turn
	measureKey  = "hm" // the newest revision and the time when a measurement began, and its length; see clock.go
	timerKey    = "hl" // exists until that measurement ends

	livePrefix    = "d" // + KEY: the newest version of a key that is not deleted; see store/encode.go
	deletedPrefix = "x" // + KEY: the tombstone of a deleted key
	expiryPrefix  = "g" // + TIME + KEY: the revision that deleted a key at that time, or wrote it with that expiry
	logPrefix     = "l" // + REVISION: a transaction, with the versions of its keys before and after it; see recordHeader
	settingPrefix = "s" // + NAME: a setting
	lockPrefix    = "k" // + NAME: the holder of a lock
	stepKey       = "r" // the ID of the last store.Step of a restore
)

// all returns the range of the keys that begin with one of the letters above.
func (b *backend) all(letter string) (from, to string) { return b.prefix + letter, b.endOf(letter) }

// endOf returns the exclusive upper bound of the keys that begin with a letter: the next letter.
func (b *backend) endOf(letter string) string { return b.prefix + string(rune(letter[0]+1)) }

func (b *backend) logKey(rev engine.Rev) string {
	return fmt.Sprintf("%s%s%016x", b.prefix, logPrefix, uint64(rev))
}

// versionKey returns where the newest version of a key is stored.
func (b *backend) versionKey(key string, isDeleted bool) string {
	if isDeleted {
		return b.prefix + deletedPrefix + key
	}
	return b.prefix + livePrefix + key
}

// expiryKey returns the etcd key of a version's entry in the index of expiries, which says when the
// key was deleted or will expire. It returns "" for a value without a TTL, and for a key that does
// not exist (e.Rev is 0).
func (b *backend) expiryKey(e *engine.Entry) string {
	at := e.Expires
	if e.Deleted {
		at = e.Stamp.Time()
	}
	if e.Rev == 0 || at.IsZero() {
		return ""
	}
	return b.expiryKeyAt(at.UnixMilli()) + e.Key
}

// expiryKeyAt returns where the entries of a time, in Unix milliseconds, begin in the index of
// expiries.
func (b *backend) expiryKeyAt(millis int64) string {
	return fmt.Sprintf("%s%s%016x", b.prefix, expiryPrefix, millis)
}

// keyOfExpiryEntry returns the key that an entry of the index of expiries is about, or "" if the
// entry is malformed.
func (b *backend) keyOfExpiryEntry(p pair) string {
	const timeDigits = 16
	return p.key[min(len(b.prefix)+len(expiryPrefix)+timeDigits, len(p.key)):]
}
