package history

import (
	"crypto/sha256"
	"encoding/hex"
)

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
