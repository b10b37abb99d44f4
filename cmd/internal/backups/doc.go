// Package backups manages the snapshot files of a database. It reads and writes them in every encoding (plain, gzip and
// age), knows which files in a directory belong to which database, prunes them, and chooses the one to restore.
//
// The package prints nothing: whatever the user should be told is returned as Notices. It never puts the plaintext of an
// encrypted snapshot in a file that has a name.
//
// # Whose backup is it?
//
// The snapshots of one database, saved from one host and path, form a series. The series continues when the database is
// restored there, and when its directory moves. Two copies that were in use at the same time never share a series. --keep
// prunes only the series of the database that it saves, and an earlier site's files only once that site has stopped saving.
// restore DIR takes the newest state in the series, and asks if the data may have continued somewhere else.
//
//   - A site is one database directory at one host and path. A move or a restore leads to a new site.
//   - Concurrent copies are two directories that were in use at the same time with one host name and path, as in two containers.
//   - A clone is the same directory on a copy of the whole disk. Only its host or path, and its history, differ.
//   - A site is settled once it has saved twice, or once through a symbolic link. Until then it may be just a test copy.
//
// In the usual situations, that comes to:
//
//	situation                       --keep                                       restore DIR
//	moved, same disk                prunes old files after a month, except one   the newest; asks at the old path
//	moved, new disk and path        leaves the old files                         the newest; asks at the old path
//	restored, same host and path    continues after two days                     the newest
//	restored elsewhere              leaves the old files                         the newest; may ask at the old place
//	replica, recreated              spares the files that are ahead of it        the newest; warns of those files
//	cloned                          each prunes its own                          each its own; asks on a third host
//	container with a fixed name     continues                                    the newest; asks after any overlap
//	container with a changing name  without a volume, warns that files pile up   the newest
//	laptop with two host names      each name prunes its own                     the newest; asks unless this name saved last
//	two hosts                       each prunes its own                          each its own
//
// Do not add to these rules. Different histories leave identical files: a rolling update looks like a staging copy, and a laptop
// on its first trip looks like a clone. So a rule that spares one user a question restores the wrong data for another. Do not
// remove a rule either, because nearly each one keeps some user's file or prevents a wrong restore. A user who knows that
// the directory serves one deployment says so with --latest, which infers nothing.
//
// # How restore chooses
//
//   - source.go gathers the facts: it lists the directory, and opens the database.
//   - choose.go decides, with the rules of series.go, database.go and site.go. The result is a
//     snapshot, or a doubt with a reason (doubt.go).
//   - choose_messages.go puts the result into words.
//
// To learn why restore asked or refused, find its message in choose_messages.go, and then its
// reason in doubt.go or choose.go. TestChoose has a story for every reason.
//
// Some facts are looked up only when a rule needs them: the time, whether the database's log has a snapshot's state, the last-run
// file (lastrun.go), and the date and the plain original of a file that another program has encrypted.
package backups
