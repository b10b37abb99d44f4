// Package cmdline declares commands, and parses and validates their lines. A Spec says what a command is. Parse classifies
// each word as a command, a flag, a flag value or an operand, and accepts incomplete lines so that it can run while the user
// types. The checks in usage.go report usage errors, and the suggest files work out what the user probably meant.
package cmdline
