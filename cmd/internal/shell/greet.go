package shell

import (
	"slices"

	"kvsh/cmd/internal/cmdline"

	"github.com/spf13/cobra"
)

// ClearWord clears the screen at the prompt, as Ctrl-L does.
const ClearWord = "clear"

// Translate is cmdline.Translate for the prompt, which also knows ClearWord and ExitWords.
func Translate(root *cobra.Command, typed []string, isCommand func(word string) bool) (line []string, note string) {
	return cmdline.Translate(root, typed, func(word string) bool {
		return word == ClearWord || slices.Contains(ExitWords, word) || isCommand(word)
	})
}
