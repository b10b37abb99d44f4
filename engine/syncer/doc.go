// Package syncer keeps stores the same while all of them are written to. Many copies can meet in one store between them, the hub:
// each syncs with the hub.
//
// Each key is a register with a version, and the largest version counts in every copy (register.go). A delete is a write. A copy
// notes the version of the last write of each key in the family .sync (item.go), before another copy sees the write. So a program
// that writes to a store need not know that it is synced. What a copy knows follows from its files alone: a key that is missing
// without a note of its end was lost, and the other copies give it back.
//
// An exchange (exchange.go) compares the notes of two ends, and gives each end what it lacks. An end is a store (end.go, store.go)
// or a pipe to another machine (pipe.go). The ends remember up to where they were equal. That only saves work: a sync may end
// anywhere, a copy may go back to any earlier state, and then they compare everything.
//
// A note also has the lineage of its write (lineage.go), which tells whether the author had seen another write. If a write loses to
// one whose author had not seen it (collision.go), the merge (merge.go) keeps it as a [Conflict] in the family .conflicts.
//
// These keys are in the family .sync:
//
//	=FAMILY\x00KEY  the note about a key
//	#HASH           the same, if the name is too long for a key
//	!               up to which revision every write has a note; until then, merges of tables keep how keys have ended
//	@ID             up to where this store and the store ID were equal
//	@ID/FAMILY      the same for a sync of one family
//	<IDS            a position of version 0.1.0, which is ignored
package syncer
