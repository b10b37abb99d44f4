// Package changes shows how a database has changed: the commits in its log, the versions of a key,
// and the differences between two states.
//
// Most output has two forms: text for people, and rows (as in CSV or JSON lines) for programs.
// These are the main files:
//
//	commits.go, visible.go  read past transactions from a directory or a server
//	follow*.go              wait for new transactions
//	log*.go                 CommitWriter, which filters and prints transactions for log
//	uncommitted*.go         show writes that never became part of the database
//	diff.go, expiry.go      open and compare two states
//	renames.go              infer which key a commit has renamed to another
//	change.go, fold*.go     lay out the change of one key, or a change that many keys share
package changes
