package dot

import (
	"slices"

	"kvsh/cmd/advice"

	"github.com/spf13/cobra"
)

// ClearWord clears the screen at the prompt, as Ctrl-L does.
const ClearWord = "clear"

// Translate is advice.Translate for the prompt, which also knows ClearWord and ExitWords.
func Translate(root *cobra.Command, typed []string, isCommand func(word string) bool) (line []string, note string) {
	return advice.Translate(root, typed, func(word string) bool {
		return word == ClearWord || slices.Contains(ExitWords, word) || isCommand(word)
	})
}
