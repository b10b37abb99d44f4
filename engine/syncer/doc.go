// Package syncer keeps copies of a database in sync while all of them accept writes. Any two copies
// can sync. Often each copy syncs with one central copy, the hub.
//
// Only the names that docs/go.md and the examples show are stable.
//
// # Terms
//
//   - The sync metadata of a key describes its latest write: the version, the version vector, the
//     expiry, and whether the write is a tombstone. It is stored in the family .sync, under the
//     key's metadata id. PendingNotes calls it a note, and EndedNotes means the metadata of keys
//     that were deleted or have expired.
//   - The sync watermark of a store is the revision up to which every write has sync metadata.
//   - An end is one of the two sides of a sync, and an item is a write that travels between them.
//   - A round is one pass of comparing the ends and transferring what differs. A continuous sync
//     runs another round whenever a store changes.
//   - The read point of a round is the revision from which an end reads the values that it sends.
//   - A store is in a directory or on a server, which always means Redis or etcd. The two processes
//     on a pipe are the client and the responder.
//   - The writer of a write is the copy in which it was made. Its author is the name of the user
//     who made it, which serves only to describe a conflict.
//   - The history of a store is its log, which lists the commits, and the old values that they have
//     replaced. Both are trimmed, and the old values of a commit may go before its log record.
//   - A replica is a read-only follower that the command send maintains. It cannot be synced.
//   - A loser is a write that a greater version has beaten. A write is destroyed if it has vanished
//     from a store without a tombstone, usually through damage.
//   - A repair rebuilds a damaged store from what is still readable, and may fill the gaps from a
//     snapshot. It then infers tombstones for the old keys that the snapshot lacks.
//   - In history.LastVersion and VersionAt, "version" means the stored entry of a key, now or at a
//     revision. The entry may be a tombstone, and its Rev is 0 if the store has none.
//   - The command forget erases old values of a key from the history.
//
// # Which write wins
//
// Each key is a last-write-wins register, and a delete is a write like any other. Every write has a
// version, and the greatest version wins in every copy. A version is the time of the writer's
// clock, raised if necessary above the version that the write replaces. So a write always beats the
// writes that its writer had seen, and clocks decide only between concurrent writes. These rules
// are in register.go.
//
// Programs that write to a store need not know that it is synced. Before a write leaves a store,
// this package derives its version from the stored entry and saves it in the sync metadata
// (update_metadata.go, item.go). A key that is missing without a tombstone was destroyed, not
// deleted, and the other copies send it again.
//
// A write that wins is applied even if the store has the same value, so that programs there see it.
// The exception is data that two copies have stored independently and find equal in a comparison of
// all keys. A [Rewriter] makes writes that lose to every concurrent one.
//
// The metadata also has a version vector (vector.go), which tells whether one writer had seen
// another write. If a write loses to a concurrent one (conflict_detection.go), the merge (merge.go,
// merge_conflicts.go) records a [Conflict] in the family .conflicts.
//
// # How two copies sync
//
// An exchange (exchange.go) compares the metadata of two ends (compare.go) and transfers the
// winning writes in both directions, in commit order (keyqueue.go). An end (end.go) is either a
// store in this process (store.go) or a store behind a pipe (pipe.go, serve.go). Calls through a
// pipe are encoded by wire.go and frame.go.
//
// The first end keeps a checkpoint (checkpoint.go), so that the next exchange has to compare only
// what changed since. A checkpoint is only an optimization. A sync may be interrupted anywhere, and
// a copy may be rolled back to any earlier state. If the checkpoint no longer matches, the exchange
// compares all metadata.
//
// # The read point
//
// In each round, an end sends the values of one revision, so that transactions arrive whole while
// others keep writing. The call beginRound (round.go) picks this read point (readpoint.go): a
// revision whose writes all have durable metadata. The round goes back through the history for keys
// that have changed since (rewind.go). The following keys are exempt. They are sent as their newest
// write if they change during the round, and the rest of that write's transaction arrives with the
// next round:
//
//   - a key that loses a conflict;
//   - a key whose TTL was renewed, if its old TTL has run out or will within a minute;
//   - a key whose old value the command forget has erased.
//
// A round continues with the newest values if the history of its revision is trimmed meanwhile, or
// if going back to that revision takes more than 64 MiB of a server's log. It does the same if
// others write faster than it can pick a revision. That is the case if they write more than 40,000
// keys during that step, or repeatedly more than fits in a transaction of etcd.
//
// A transaction may still arrive in several commits: if it has more than 40,000 keys or 32 MiB, or
// if the receiving store refuses a batch of writes as too large (batch.go).
//
// # Conflicts
//
// A writer is identified by its copy ID together with the inode and birth time of its directory, so
// copies made with cp -r count as separate writers. A version vector is capped at 32 entries for
// the writes that its writer had seen, and 32 for the concurrent writes that lost; dropping an
// entry can only cause a false conflict.
//
// The version vector never affects which write wins. It only feeds classifyConflict, which decides
// whether a change was discarded. Equal values do not conflict, with two exceptions: an increment,
// which history.MarkIncrement has marked, and a value that expires on only one side.
//
// Up to [MaxConflicts] conflicts are stored in the reserved family .conflicts, normally with the
// losing value and the author and time of both writes. Both sides of the sync record a conflict,
// and so does any copy in which the losing write is replaced later. The records themselves are not
// synced.
//
// # Keys in the family .sync
//
//	=FAMILY\x00KEY  the metadata of a key; see keyedMetadata.encode for the format
//	#HASH           the metadata of a key whose name is too long for the first form
//	!               the sync watermark; compaction keeps the tombstones after it
//	@ID             the checkpoint of the sync with the store ID
//	@ID/FAMILY      the checkpoint of a sync that is limited to one family
//	<IDS            a position of release 0.1.0, which is ignored
package syncer
