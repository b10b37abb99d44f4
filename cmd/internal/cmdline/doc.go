// Package cmdline declares commands, and parses and validates their lines. A Spec says what a
// command is. Parse classifies each word as a command, a flag, a flag value or an operand, and
// accepts incomplete lines so that it can run while the user types. The checks in usage.go report
// usage errors, and the suggest files work out what the user probably meant.
//
// # The use of cobra
//
// Cobra holds the command tree, finds the command for a line, and parses its flags with
// spf13/pflag. Completion is our own, in completions and cmd/internal/shell, but it also answers in
// cobra's protocol, for clients such as nushell. Help and usage messages are our own too.
//
// Building a command takes much longer than a set in a script, so a session builds the common
// commands, such as get and set, only once. Cobra would leak flag values from one line into the
// next. Such a command therefore keeps its options in one struct, which is reset as a whole after
// each line. Other commands, mistakes and --help get a new tree.
package cmdline
