// Package session holds the state that the commands of one process share: the settings, the
// terminal and the connection to the database. Commands read and write through Session.DB. They
// write results to Session.Data and everything else to Session.Notes.
//
// # Context values
//
// Some values that affect a commit travel in the context.Context, so they do not appear in the
// arguments of any call. These functions set them:
//
//   - Session.WithMessage gives the commit a message, and its place in a script.
//   - Session.WithOutline does so for a bulk write, whose message says what was run.
//   - engine.WithReplaceCheck makes a bulk load call a function for each value that it would
//     replace. The load writes nothing if the function fails.
//   - dbconn.GuardLoads sets a replace check that refuses to replace a secret with plain text.
//   - dbconn.Unguarded lets both transactions and bulk loads replace a secret with plain text.
//   - WithoutPreview keeps a dry run from printing its changes.
//
// Two more apply only on a server:
//
//   - store.asRestore lets a call pass the check that refuses a database with an unfinished
//     restore.
//   - store.Store.deliver records whether a request was sent again, and so may have been executed
//     without an answer.
//
// The other context values change nothing that is written:
//
//   - progress.With and progress.Begin report progress.
//   - table.WithVisitor receives the versions that a verification reads.
//   - store.WithAnswerLimit limits a speculative read.
//   - query.WithBatchWeight sets the batch size of a scan in tests.
package session
