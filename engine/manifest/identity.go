package manifest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"
)

// An Identity says which database a directory holds, and which copy of it.
//
// All copies of a database have the same ID, and each has its own number. A restored snapshot is a
// new copy. If it replaces another copy, it keeps the upper half of that number, so that the
// backups of the old copy can be continued.
type Identity struct {
	ID      [16]byte
	Copy    uint64    // the number of the copy; never 0
	Created time.Time // when the copy was created
}

// SettingSender is a setting that users do not see. In a replica, it holds the number and the Place of the copy that
// sent its first snapshot.
const SettingSender = "replica.sender"

// NewIdentity returns the identity of a new database.
func NewIdentity(now time.Time) Identity {
	var n Identity
	for i := range n.ID {
		n.ID[i] = byte(rand.Uint32())
	}
	n.Copy = rand.Uint64() | 1
	n.Created = now.UTC().Truncate(time.Second)
	return n
}

// Successor returns the identity of a copy that replaces this one.
func (n *Identity) Successor(now time.Time) Identity {
	next := NewIdentity(now)
	next.ID, next.Copy = n.ID, n.Copy&^math.MaxUint32|next.Copy&math.MaxUint32
	return next
}

// Source returns the name that all backups of a copy share. A copy that replaces another one has
// the same name.
func (n *Identity) Source() string { return fmt.Sprintf("%x-%08x", n.ID, n.Copy>>32) }

// Is reports whether both identities are of the same copy of the same database.
func (n *Identity) Is(other *Identity) bool { return n.ID == other.ID && n.Copy == other.Copy }
