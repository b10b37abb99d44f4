// Package report builds the output that several commands share: JSON fields as table columns, lists of commits,
// differences between two states, and summaries of field values.
package report
