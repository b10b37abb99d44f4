// Package store implements engine.Store on a server that sorts keys and can commit several writes
// at once. A Backend makes the calls to such a server.
//
// The server has the newest version of each key, and a log of all transactions. For each change the
// log has the new version and the one before it. So a transaction can read one state while others
// write, and also earlier revisions: it takes the newest versions, and undoes the later changes
// that are in the log.
//
// Other programs should not use this package.
//
// # Terms
//
//   - The revision numbers the commits from 1. The stamp of a commit is its timestamp, from a
//     hybrid logical clock (engine.Stamp).
//   - A version is what one commit has written to one key: a value, or the tombstone of a delete. A
//     key has ended if it was deleted or has expired, and is live otherwise.
//   - An internal key (ikey) is the name of a column family, NUL, and the user's key.
//   - A Record is a transaction in the log. To trim the log is to remove its oldest records, and
//     also the keys that had ended by some time. Head.Trimmed is that time.
//   - The Head is the header of a database, which says where the log begins and ends.
//   - The snapshot of a transaction is the state that it reads.
//   - A Turn is a short, exclusive lease on the next commit. A Contest is the retry state of a
//     write, and decides when it asks for a turn.
//   - A store is replaced if its server has lost commits that the store has seen, as after a
//     restart with older data.
//   - An erasure is a gap in the history of a key, where Forget has removed its values from the
//     log.
//   - The proven time is a time that has passed even if the clock is wrong (retention.go).
//   - Copies are databases that sync with each other. Sync metadata is what package syncer stores
//     for each key, in a reserved column family, to decide which write wins.
//   - A sync conflict arises when two copies write a key concurrently. Sync stores its description
//     and the losing value as two keys in the reserved family history.ConflictFamily. A plain
//     "conflict" is a change to a key that a transaction has read.
//
// # A commit
//
// Commits are optimistic. A transaction takes no lock, and the server refuses it if what it has
// read has changed.
//
//  1. The first read fetches the newest revision, which becomes the transaction's snapshot. TTLs
//     count from the arrival of that answer.
//  2. The client keeps the writes in memory, and records the keys and ranges that it reads.
//  3. The client sends the writes, with a random transaction ID and the revision of the snapshot.
//  4. The commits since that revision are checked against the reads. On Redis, a Lua script does
//     that. It blocks the server, so it checks only 100 commits and about 4 MiB, or more for a
//     large transaction, and otherwise refuses. On etcd, a Txn refuses after any other commit, and
//     returns the commits that were missed.
//  5. If the check passes, the server writes the versions, the log entry and the new revision
//     atomically. With acks=N, the client then waits for the replicas of Redis.
//  6. After a refusal, the client checks the missed commits itself. If they are unrelated, it
//     returns to step 3 with the newer revision. After a conflict, the whole command runs again
//     from step 1. A transaction that was opened with begin fails instead.
//  7. A client that keeps losing asks for a turn, during which the other writers wait. It asks
//     after three lost tries and 200 ms if the database has had no turn for a second, and otherwise
//     after three seconds. Without that second, a few far clients would pause the others most of
//     the time. On Redis, a client also asks after a refusal that turned out to be no conflict, but
//     does not ask for a while after a turn that it has left unused.
//  8. The next commit ends the turn. If the client dies, the turn expires.
//  9. If the answer to step 3 is lost, the client sends the same transaction again. If the first
//     try has committed, its ID is among the missed commits, so it is not applied twice. If no
//     clear answer arrives, or that part of the log has been trimmed, kvsh reports that the outcome
//     is unknown.
//
// A key may also expire between steps 2 and 3. As in a local database, that fails only a
// transaction that was opened with begin. Any other starts again at most twice; expiry.go has the
// rules.
//
// # What a read costs
//
// The store reads up to 64 KB extra to save one round trip.
//
// A command that reads many keys by name calls Prefetch, and the store fetches about 8 MiB ahead.
// etcd returns 60 keys a call, so its calls run in parallel, for about 64 KB at a time.
//
// To read keys at an earlier revision, the store follows each version to the log entry with the
// previous one. All fetched keys go back together (rewind.go). Each read of the log takes up to
// four times as much as the last, as long as the unwanted entries between two versions cost less
// than a round trip (window.go). The store declines an answer that is much larger than expected.
//
// The commands log and history take old values, authors and messages from the log entries that were
// read anyway. log --key reads the whole log, because a write over a damaged version does not lead
// to the earlier versions.
//
// For count, the server counts its newest state without the expired keys, and the client takes back
// the commits after its snapshot. A diff of two revisions compares only two kinds of key: those
// that the log has after the older revision, and those that have expired between the two states.
//
// Both count and diff first scan a few keys, which reveals an eviction and shows what a whole scan
// would cost. They fall back on that scan if it is cheaper, if they would have to look at over
// 20,000 deleted or expired keys, or if Redis has evicted the index of expiries. count also scans
// for --where or a pattern, inside a transaction, and if the range has at most 100 small keys.
//
// etcd limits an answer in keys, not in bytes. So the size of one page sets the number of keys in
// the next. If large values follow small ones and a page exceeds 8 MiB, the store drops it and asks
// for a tenth as many keys.
//
// A write of more than 64 KB does not share its connection with reads, so the other clients of the
// command "kvsh serve", which all use one Store, do not wait behind it.
//
// # Backups of a server
//
// A backup scans the keys page by page, and takes the keys that changed meanwhile from the log. An
// identity that is stored on the server tells which backups belong to the same database.
//
// A restore takes many steps. The first writes a marker key and the last deletes it, and no
// transaction can begin while it exists. Each step names the previous one, so a restore fails if a
// failover has lost a step.
//
// In a new database, the steps write the versions and the log as they are. If the changes that led
// to the oldest state are unknown or too large, the log begins with a base state: a record that has
// only a revision and a stamp. Earlier transactions that have written only sync metadata are then
// left out.
//
// A first sync writes the sync metadata of all keys in one transaction. So a restore puts only 64
// KiB of a transaction's new sync metadata in the log, and the rest arrives only as versions. No
// other copy looks for it in the log, because the restored database has a new ID. If a sync has
// overwritten the metadata of a key, that change stays in the log, because earlier states need the
// old metadata.
//
// A server does not store which copy of a synced database made a write. So a restore into a new
// database adds sync metadata for the writes that were not synced yet, and these writes win or lose
// a later sync as they would have before. In a database whose keys were all deleted, the restored
// keys count as new writes instead.
package store
