package cmdline

import (
	"slices"
	"strings"

	"kvsh/cmd/internal/process/terminal"

	"github.com/spf13/cobra"
)

// IsSelfContained reports whether a line depends only on its words, the database and regular files,
// and has no effect besides its writes to the transaction and its output. Such a line reads no
// stdin, runs no program, writes no file and waits for nothing. It is therefore safe to run it
// under the write lock, or to run it a second time.
//
// writes reports whether the command of a self-contained line can write. allCommands returns the
// tree of all commands, and is called only for a line with flags. words must not be empty.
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

	// A file operand must be a regular file. If the line omits it, the command reads stdin.
	for i, operand := range spec.Operands {
		isMissing := i >= len(operands)
		if operand.Kind == Path && (isMissing || !terminal.CanReadAgain(operands[i])) {
			return false, false
		}
	}
	return true, spec.Writes
}

// hasExternalFlag reports whether a flag keeps the line from being self-contained: the flag is
// declared External, or it names a file that cannot be read again. words are the words from which l
// was parsed, as arranged by FlagsFirst.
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
			if declared.External || (declared.Kind == Path && !terminal.CanReadAgain(l.Values[declared.Name])) {
				return true
			}
		}
	}
	return false
}
