// Package recovery finds the end of the log after a crash, and removes an unfinished record there.
//
// Other programs should not use this package.
//
// A writer recovers the log before its first commit, and again if another process has written since. It
// holds the lock. The log is in one of these states, which have the names of hashicorp/raft-wal:
//
//   - clean: the log ends where MARK says. There is nothing to do.
//   - ahead: the machine has restarted, and there are complete records after the end in MARK. MARK may
//     be older than the last acknowledged record. Recovery makes the records durable and keeps them. It
//     does the same if MARK is damaged, or if a later record shows that MARK was replaced with an older one.
//   - torn: the bytes after the last good record are no record, and nothing proves that
//     they were ever acknowledged. Recovery moves them to quarantine/. If MARK is exact, that
//     holds for everything after its end: no reader has seen it, so nobody may see it later.
//   - damaged: bytes that had been acknowledged are damaged. Recovery changes nothing, and
//     nobody can write.
//
// Damaged bytes had been acknowledged if MARK is past them, or if a complete record after them
// has the flag that says that every earlier record was durable.
package recovery
