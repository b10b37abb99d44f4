package session

import (
	"strings"

	"kvsh/format"
)

// plainBytes are the bytes that have no special meaning in sh, at any place in a word.
const plainBytes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:@%+,"

// ShellWord returns a word for sh, in quotes if it needs them.
func ShellWord(word string) string {
	if word != "" && strings.Trim(word, plainBytes) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// JoinWords joins words, and quotes them for kvsh or for sh. For sh it returns "" if a terminal could not show a word as it is.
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

// promptWord is format.Word, but does not quote flags.
func promptWord(word string) string {
	if rest := strings.TrimLeft(word, "-"); rest == "" && word != "" || format.Word([]byte(rest)) == rest {
		return word
	}
	return format.Word([]byte(word))
}
