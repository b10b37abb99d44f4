// Package recovery finds the end of the log after a crash, and removes an unfinished record there.
//
// Other programs should not use this package.
//
// A commit appends its record to the log, and then writes the new end of the log to MARK. Only then
// is it acknowledged. No commit syncs MARK, so it is exact only if the machine has not restarted
// since it was written. Otherwise it may be older than the log.
//
// A writer recovers the log under the write lock, before its first commit, and again if another
// process has written since. [Inspect] finds the log in one of these states, whose names come from
// hashicorp/raft-wal, and [Recover] acts on the result:
//
//   - clean: the log ends where MARK says. There is nothing to do.
//   - ahead: the machine has restarted, and there are complete records after the end in MARK. They
//     may have been acknowledged, so recovery makes them durable and keeps them. It does the same
//     if MARK is damaged, or if a later record shows that MARK was replaced with an older one.
//   - torn: the bytes after the last good record are not a record, and nothing proves that they
//     were ever acknowledged. Recovery normally moves them to quarantine/; see LogEnd.MayDiscard.
//     If MARK is exact, even complete records after its end count as torn: no reader has seen them,
//     so they must not appear later.
//   - damaged: acknowledged bytes cannot be read, or there are bad bytes and no usable MARK to
//     judge them by. Recovery changes no data, and nobody can write.
//
// Bad bytes are known to have been acknowledged if MARK is past them, or if a complete record after
// them has the flag that says that every earlier record was durable. After a restart, though,
// records that were acknowledged but not yet durable count as lost, not as damaged; see
// LogEnd.Lost.
package recovery
