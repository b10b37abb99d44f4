// Package repl reads command lines from a person at a terminal. It has the line editor and the loop
// that calls it, and knows nothing about commands or data. Package words splits a line into words.
//
// A key press travels through these stages, where "library" is github.com/chzyer/readline:
//
//	terminal -> input (poll, one reader) -> decoder (bytes to keys) -> library
//	   ^                                                                  |
//	   +-- screen (what differs) <- view (rows) <- lineEditor (keys) <----+
//
// The stages after the library run in the goroutine that has called ReadLine. Signals and the
// results of completion reach that goroutine as a virtual key, keyWake. The screen is drawn when no
// input is waiting.
//
// The library's own editor is not used. It misplaces the cursor after wide characters, and runs
// pasted text without waiting for Enter. docs/design.md lists its other faults.
//
// Other programs should not use this package.
package repl
