// Package tables reads and writes CSV, TSV and other delimited tables, and reads lists of keys.
package tables
