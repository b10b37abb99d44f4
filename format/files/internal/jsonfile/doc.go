// Package jsonfile reads and writes JSON and JSON lines. It also reads the JSON that other formats
// are converted to.
//
// Most of the package decides what an object means. It may be a record of a kvsh export, a record
// of another program, an API response that wraps a list of records, or a map from keys to values.
// Start with reader.go, which says where each case is handled.
package jsonfile
