// Package importer takes the records of a file to a database. It neither prints nor asks anything.
//
// An [Input] turns the records into writes, which a plain import loads at once or with
// [LoadBatches]. It refuses an input that shows the options to be wrong, as when a first import would
// lose rows.
//
// An import of a table, or with --delete, --diff or --on-conflict merge, depends on the stored keys.
// [Input.Sort] turns the writes into a [Sorted], and a merge join with the database gives a [Plan]
// of the changes. For a merge, the join also sets the fields of each record in the stored object.
// Of an exported sheet, it sets only the cells that were edited.
//
// [Convert] writes the records to a temporary [Snapshot] instead, so that a data file can be opened
// as a database.
package importer
