package session

import (
	"strings"

	"kvsh/format"
)

// plainBytes are the bytes that have no special meaning in sh, at any place in a word.
const plainBytes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:@%+,"

// ShellWord quotes a word for sh, if necessary.
func ShellWord(word string) string {
	if word != "" && strings.Trim(word, plainBytes) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// JoinWords quotes words and joins them into a command line, for the kvsh prompt if forPrompt is set and otherwise for
// sh. For sh, it returns "" if a word contains characters that cannot be displayed.
func JoinWords(words []string, forPrompt bool) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		if forPrompt {
			quoted[i] = promptWord(word)
			continue
		}
		if format.Safe(word) != word {
			return ""
		}
		quoted[i] = ShellWord(word)
	}
	return strings.Join(quoted, " ")
}

// promptWord is like format.Word, but does not quote flags.
func promptWord(word string) string {
	rest := strings.TrimLeft(word, "-")
	if rest == "" && word != "" || format.Word([]byte(rest)) == rest {
		return word
	}
	return format.Word([]byte(word))
}
