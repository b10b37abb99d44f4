package history

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"
)

// SyncFamily holds the sync metadata of package syncer. Each transaction that applies writes of
// another store writes there too. All writes up to the revision in the first 8 bytes of NotedKey
// have sync metadata. After that revision, nothing but the history says that a key was deleted.
// Package syncer forgets a deletion after KeepEnds.
const (
	SyncFamily = ".sync"
	NotedKey   = "!"
	KeepEnds   = 365 * 24 * time.Hour
)

// A Partner is another store that a store has synced with.
type Partner struct {
	Name     string    `json:"name"`
	LastSync time.Time `json:"last_sync"` // the end of the last successful sync
}

// A PartnerLog is a Store that remembers its sync partners. The log is kept outside the transactions, so that a sync without
// changes makes no commit. It is only informative: it is not part of a backup, and sync does not depend on it.
type PartnerLog interface {
	// RecordSync records that a sync with a partner has just succeeded.
	RecordSync(ctx context.Context, partner string) error

	// Partners returns the partners, in no particular order.
	Partners(ctx context.Context) ([]Partner, error)
}

// ConflictFamily holds the conflicts that package syncer has recorded. A conflict has two keys, one for its description and one
// for the losing value. Each consists of a prefix, the [ConflictHash] of the key that the conflict is about, and the version
// of the losing write. The layout is declared here because a store must find the losing values when it erases old values.
const (
	ConflictFamily       = ".conflicts"
	ConflictRecordPrefix = "r"
	ConflictValuePrefix  = "v"
)

const conflictHashSize = 32

// ConflictHash returns the fixed-size name under which the conflicts of a key are stored.
func ConflictHash(family, key string) string {
	sum := sha256.Sum256([]byte(family + "\x00" + key))
	return hex.EncodeToString(sum[:conflictHashSize/2])
}

// ConflictHashIn returns the ConflictHash within a key of ConflictFamily, or "" if the key is too short to have one.
func ConflictHashIn(conflictKey string) string {
	if len(conflictKey) <= conflictHashSize {
		return ""
	}
	return conflictKey[1 : 1+conflictHashSize]
}

// Erasable returns a function that reports whether a stored key holds a value of one of the given keys: it is one of these
// keys, or it belongs to one of their conflicts.
func Erasable(family string, keys []string) func(storedFamily, storedKey string) bool {
	isKey, isHash := make(map[string]bool), make(map[string]bool)
	for _, key := range keys {
		isKey[key] = true
		isHash[ConflictHash(family, key)] = true
	}
	return func(storedFamily, storedKey string) bool {
		if storedFamily == ConflictFamily && isHash[ConflictHashIn(storedKey)] {
			return true
		}
		return storedFamily == family && isKey[storedKey]
	}
}
