package manifest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"
)

// An Identity says which database a directory holds, and which copy of it.
//
// All copies of a database have the same ID, and each copy that kvsh makes has its own 64-bit
// number, the copy ID. (A copy made with cp keeps the number; see place.go.) A restored snapshot is
// a new copy. If it replaces another copy, it keeps the upper half of that number, so that its
// backups continue the series of the old copy:
//
//	                        ID  Copy
//	the original            A   11111111 22222223
//	restored in its place   A   11111111 33333335
//	restored elsewhere      A   44444444 55555557
type Identity struct {
	ID      [16]byte
	Copy    uint64    // the number of the copy; never 0
	Created time.Time // when the copy was created
}

// SettingSender is a hidden setting of a replica. It holds the copy ID and the Place (the identity
// of the directory) of the database that sent the replica its first snapshot.
const SettingSender = "replica.sender"

// NewIdentity returns the identity of a new database.
func NewIdentity(now time.Time) Identity {
	var n Identity
	for i := range n.ID {
		n.ID[i] = byte(rand.Uint32())
	}
	n.Copy = rand.Uint64() | 1 // neither the number nor its lower half is 0
	n.Created = now.UTC().Truncate(time.Second)
	return n
}

// Successor returns the identity of a copy that replaces this one. It has the same ID and the same
// upper half of Copy, and a new random lower half.
func (n *Identity) Successor(now time.Time) Identity {
	next := NewIdentity(now)
	next.ID, next.Copy = n.ID, n.Copy&^math.MaxUint32|next.Copy&math.MaxUint32
	return next
}

// Source returns the name that all backups of a copy share. It omits the lower half of Copy, so a
// Successor has the same name.
func (n *Identity) Source() string { return fmt.Sprintf("%x-%08x", n.ID, n.Copy>>32) }

// Is reports whether both identities are of the same copy of the same database.
func (n *Identity) Is(other *Identity) bool { return n.ID == other.ID && n.Copy == other.Copy }
