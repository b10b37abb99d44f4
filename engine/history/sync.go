package history

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"
)

// Package syncer keeps copies of a database in step, and stores its own records in two reserved
// column families. This file declares the parts of their layout that other packages depend on: undo
// must recognize the commits of a sync, compaction must keep the tombstones that sync has not seen,
// and the command forget must erase the values that conflicts preserve.

const (
	// SyncFamily holds the sync metadata of package syncer. Each transaction that applies writes of
	// another store writes there too.
	SyncFamily = ".sync"

	// NotedKey is the key in SyncFamily that holds the sync watermark. Its value begins with a
	// revision of 8 bytes, up to which all writes have sync metadata. After that revision, only the
	// history says that a key was deleted.
	NotedKey = "!"

	// KeepEnds is the least time for which sync remembers that a key was deleted or has expired.
	KeepEnds = 365 * 24 * time.Hour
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

// ConflictFamily holds the conflicts that package syncer has recorded. A conflict is a write that
// lost to a concurrent write of the same key. It is stored under up to two keys:
//
//	ConflictRecordPrefix + hash + version   the description of the conflict
//	ConflictValuePrefix  + hash + version   the losing value, if it is kept
//
// hash is the [ConflictHash] of the contested key, and version identifies the losing write.
//
// The family also holds what the merges of edited sheets remember about a key, under
// MergeMarksPrefix + hash. So an erasure of a key reaches that too.
const (
	ConflictFamily       = ".conflicts"
	ConflictRecordPrefix = "r"
	ConflictValuePrefix  = "v"
	MergeMarksPrefix     = "m"
)

// conflictHashSize is the length of a ConflictHash in hex digits.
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

// Erasable returns a predicate for the stored keys to erase when the given keys of a family are
// forgotten. It matches these keys themselves, and the keys of their conflicts.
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
