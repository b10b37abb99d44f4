// Package tables reads and writes CSV, TSV and other delimited tables, and reads lists of keys.
//
// A table does not declare how it was written, so a Reader infers that in steps:
//
//	dialect.go   the separator
//	lined_up.go  whether the spaces around the cells are data
//	quoting.go   the meaning of quotes and backslashes
//	header.go    the header, and any titles above it
//	columns.go   the columns that supply the key and the value
//
// It then splits each row (parser.go), converts it to a record (record.go), and finally reports
// what it has assumed (report.go).
//
// Some tables come from kvsh itself. A plain export begins with the columns key, value and expires.
// A listing is the output of list -v, which is TSV without a header. A sheet is CSV whose cells are
// marked so that a spreadsheet keeps them as text. The output of export --key has the user's own
// columns, so a Guard checks that a Reader would infer the right answers for it.
package tables
