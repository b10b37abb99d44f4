// Package serverbackup saves and restores snapshots of a database on a Redis or etcd server.
//
// Such a snapshot has the same format as the snapshot of a local database, so either kind can be
// restored to a directory or to a server. A server has no manifest, which is where a directory
// keeps its identity and its settings. So this package builds the equivalent from the server's
// settings and its identity (package serverid).
//
//   - server.go has Server, which writes the state of a database as a snapshot.
//   - history.go adds the history.
//   - sync.go adds the deletes that were not synced yet.
//   - restore.go restores a snapshot to a server.
//
// Package backups decides what the files are called, and which of them to keep or to restore.
package serverbackup
