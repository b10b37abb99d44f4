// Package jsonfile reads and writes JSON and JSON lines. It also reads the JSON that other formats
// are converted to.
package jsonfile
