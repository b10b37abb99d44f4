// Package backups manages the snapshot files of a database. It reads and writes them in every
// encoding (plain, gzip and age), knows which files in a directory belong to which database, prunes
// them, and chooses the one to restore.
//
// The package prints nothing: whatever the user should be told is returned as Notices. It never
// puts the plaintext of an encrypted snapshot in a file that has a name. For a database on a
// server, package serverbackup writes and restores the content of a snapshot.
//
// # Terms
//
//   - A snapshot is a file with one state of a database. A Backup describes such a file.
//   - A state has a revision, which counts the commits, and a stamp, which is the hybrid logical
//     timestamp of its last commit.
//   - The history is the earlier states that a database stores, as does a snapshot with --history.
//   - Two states have diverged if neither descends from the other. Messages, OtherHistory and
//     backup.ErrOtherHistory call that "another history".
//   - A database is one deployment, in a directory or on a server. It stays the same database when
//     it is moved, or restored in place.
//   - A copy is a database that was made from another, as by cp, a restore or replication, and so
//     has the same database ID. A replica or the result of a restore gets a new copy ID, but a copy
//     made with cp does not. The field Backup.Source holds the database ID and the upper half of
//     the copy ID, which restore --replace normally keeps (manifest.Identity). This package usually
//     tells copies apart by that field. It is unrelated to the type Source, which is a state to
//     restore.
//   - A clone is a copy on an image of the whole disk, so even its inode is the same. Only its host
//     or path, and its later writes, differ.
//   - A snapshot records the Place of its database, which identifies the directory on its disk, and
//     its Provenance: the Location (host and path), and the last restore. See series.go.
//   - An instance is one database directory at one host and path. A move, or a restore as a new
//     database, leads to a new instance. Two instances are concurrent if they were in use at the
//     same time, as in two containers with one host name.
//   - A series is the successive backups of one database: usually, all that one cron job has saved.
//   - A run is one execution of "snapshot save DIR". If nothing has changed, it normally saves
//     nothing, and records its time in the last-run file (lastrun.go).
//   - A repeat is a second file with an unchanged state. A job without --keep saves one each day,
//     in place of the previous repeat (repeat.go).
//   - A stand-in is a new database that has taken the place of a lost one (succession.go).
//   - A fallback snapshot is what a run saves if the history of the database is damaged
//     (fallback.go). All other snapshots are regular.
//   - A snapshot is locked if it is encrypted, and the private key is not available.
//   - A gap is a range of revisions of which a repair may have lost something. A loss mark is the
//     record of such a loss that outlasts the history. See engine.Gap and manifest.LossMark.
//   - Sync is the command that merges the writes of two databases, both of which accept writes.
//     Replication goes one way, to a replica that only follows.
//
// # Whose backup is it?
//
// The snapshots of one database, saved from one host and path, form a series. The series continues
// when the database is restored there, and when its directory moves on the same disk. Concurrent
// instances never share a series. --keep prunes the series of the database that it saves, but the
// files of an earlier instance only once that instance has stopped saving. Of other databases, it
// prunes only the earlier rounds of a job that rebuilds its database.
//
// restore DIR takes
// the newest state in the series, and asks if the data may have continued somewhere else. A new
// instance may be just a test copy until it has saved twice, or once through a symbolic link.
//
// In the usual situations, that comes to:
//
//	situation                       --keep                                       restore DIR
//	moved, same disk                prunes old files after a month, except one   the newest; asks at the old path
//	moved, new disk and path        leaves the old files                         the newest; asks at the old path
//	restored, same host and path    continues; waits 2-30 days unless --replace  the newest
//	lost, and created again         leaves the old files; a stand-in fails       asks; --latest stops at a stand-in
//	rebuilt by a job                prunes all but the first two rounds          the newest
//	restored elsewhere              leaves the old files                         the newest; may ask at the old path
//	replica, recreated              spares the files that are ahead of it        the newest; warns of those files
//	replica, promoted               counts the files with lost writes apart      the newest
//	cloned                          each prunes its own                          each its own; asks on a third host
//	container with a fixed name     continues                                    the newest; asks after any overlap
//	container with a changing name  without a volume, warns that files pile up   the newest
//	laptop with two host names      each name prunes its own                     the newest; asks unless this name saved last
//	two hosts                       each prunes its own                          each its own
//
// Do not add to these rules. Different events leave identical files: a rolling update looks like a
// staging copy, and a laptop on its first trip looks like a clone. So a rule that spares one user a
// question restores the wrong data for another. Do not remove a rule either, because nearly each
// one keeps some user's file or prevents a wrong restore. A user who knows that the directory
// serves one deployment says so with --latest, which does not look at the series.
//
// # How --keep prunes
//
//   - keep.go applies the retention rules, which look only at dates.
//   - prune.go exempts some snapshots from them, such as those that may belong to another copy,
//     or have writes that the database has lost.
//   - history.go spares the last snapshot with a part of the history.
//
// # How restore chooses
//
//   - source.go lists the directory, and request.go opens the database whose backups are wanted.
//   - choose.go decides, with the rules of series.go, database.go and instance.go. The result is a
//     snapshot, or a problem with a reason (choose_problems.go).
//   - choose_messages.go puts the result into words.
//
// To learn why restore asked or refused, find its message in choose_messages.go, and then its
// reason in choose_problems.go or choose.go. TestChoose has a story for every reason.
//
// Some facts are looked up only when a rule needs them: the time, whether the database's log has a
// snapshot's state, the last-run file (lastrun.go), and the date and the plain original of a file
// that another program has encrypted.
package backups
