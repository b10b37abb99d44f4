package cmdline

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// IsSelfContained reports whether a line depends only on its words, the database and regular files, and has no effect besides
// its writes to the transaction and its output. Such a line reads no stdin, runs no program, writes no file and waits for
// nothing. writes reports whether the command can write. allCommands returns the tree of commands, which only a line with flags needs.
func IsSelfContained(words []string, allCommands func() *cobra.Command) (contained, writes bool) {
	spec, operands := Lookup(words[0]), words[1:]
	if slices.ContainsFunc(words, mayBeFlag) {
		root := allCommands()
		words = FlagsFirst(root, words)
		line := Parse(root, words)
		if line.hasExternalFlag(words) {
			return false, false
		}
		spec, operands = line.Spec(), line.Operands
	}
	if spec == nil || !spec.SelfContained {
		return false, false
	}
	for i, operand := range spec.Operands {
		isMissing := i >= len(operands) // which stands for stdin
		if operand.Kind == Path && (isMissing || !CanReadAgain(operands[i])) {
			return false, false
		}
	}
	return true, spec.Writes
}

// hasExternalFlag reports whether a flag keeps the line from being self-contained. The flags must come first in words.
func (l *Line) hasExternalFlag(words []string) bool {
	spec := l.Spec()
	for i, word := range words {
		if l.Roles[i] == AsOperand && spec.Literals != NoLiterals {
			break // the rest is data, even if it begins with a dash
		}
		if l.Roles[i] != AsFlag {
			continue
		}

		// flagsInWord would take the = of -i=true for an unknown flag.
		names, _, _ := strings.Cut(word, "=")
		for _, f := range flagsInWord(l.Command, names) {
			declared := spec.Flag(f)
			if declared.External || (declared.Kind == Path && !CanReadAgain(l.Values[declared.Name])) {
				return true
			}
		}
	}
	return false
}

// CanReadAgain reports whether path is a regular file that is read from the start each time it is opened. On macOS, that is
// not so for the names of open descriptors.
func CanReadAgain(path string) bool {
	if path == "-" || path == "/dev/stdin" || strings.HasPrefix(path, "/dev/fd/") {
		return false
	}
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
