// Package format turns keys, values and rows into bytes for people and programs. It knows nothing
// about databases, commands or terminals: the caller describes the output in Options. Files of
// records are written and read by format/files.
//
// A command declares its Columns, creates a Rows, and passes it one row at a time. The Mode, which
// the user chooses with -m, decides whether the rows become an aligned table, JSON, CSV and so on.
// WriteValue, WriteNumber, WriteResult and WriteReport write a single result.
//
// # Promises
//
// The modes for programs do not shorten, replace or drop data, so the bytes of a key or value can
// be restored from output that goes to a pipe or a file. There are two exceptions. Options.Parse
// drops the white space in JSON values, and writes the values Ada and "Ada" alike. In a cell of
// kind Field, invalid Unicode may become U+FFFD.
//
// Three modes for programs have a limitation. Mode nul refuses data that contains a NUL, with
// ErrNUL, and mode env refuses whatever CheckEnv rejects. Mode raw writes bytes as they are, so it
// does not show where an item ends if items may contain line feeds. The modes for people (pretty,
// table, markdown and vertical) do not promise that data can be restored.
//
// The modes pretty, vertical, jsonl, json, tsv and kvsh, and the functions Quote, Word and Safe,
// protect the terminal from the data. They escape control bytes, escape sequences, invalid UTF-8
// and runes that reorder or hide text. (A single value in mode pretty keeps its lines and tabs; see
// WriteValue. Mode tsv keeps invisible runes such as the soft hyphen; see AppendTSV.) The only
// escape sequences that the package adds are colours, and only if Options.Color is set.
//
// Any number of rows can be written in bounded memory. A mode that must see data before it begins,
// to align it, holds only a bounded sample of rows.
//
// Only a few small variables are initialized before main, so the package does not noticeably slow
// down a command that prints nothing.
//
// Other programs should not use this package.
package format
