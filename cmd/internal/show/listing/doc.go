// Package listing turns the fields of the selected keys into sorted rows, for list and for the
// export of a table. A field is a member of a JSON value; see package field.
//
// There are three main entry points:
//
//   - ListFields writes the rows of the list command (list*.go).
//   - ExportTable writes a table as CSV, TSV, JSON or SQL (export*.go).
//   - Order implements --sort for both (order*.go). It sorts in memory (sorter.go), or in temporary
//     files if memory runs short (spill.go).
package listing
