// Package quote quotes the user's words, for messages and for commands that can be pasted.
package quote

import (
	"path/filepath"
	"strings"
	"unicode/utf8"

	"kvsh/format"
)

// maxWord is the length in bytes up to which Word never truncates a word. Bare uses it as a width
// in columns.
const maxWord = 64

// Word quotes a word for a message, truncating it if it is long. A long path is shortened in its
// directory part instead, so that the name of the file stays visible.
func Word(word string) string {
	const maxDir, maxName = maxWord, 255 // in bytes

	word = beforeCut(word)
	dir, name := filepath.Split(strings.TrimRight(word, "/"))
	looksLikePath := dir != "" || filepath.Ext(name) != ""
	looksLikeValue := len(name) > maxName || strings.ContainsAny(name, "\"\n") // such as JSON that contains a URL
	if !looksLikePath || looksLikeValue {
		return format.QuoteStart([]byte(word))
	}

	// A key with slashes looks like a path, and may differ from other keys only in an ID. So keep
	// as much of its start as for any other word, and cut between two characters.
	if len(dir) > maxDir+len("…/") {
		end := maxDir
		for end > 0 && !utf8.RuneStart(dir[end]) {
			end--
		}
		word = dir[:end] + "…/" + word[len(dir):]
	}
	return format.Quote([]byte(word))
}

// Bare is like Word for text that is not a path, but omits the quotes.
func Bare(word string) string {
	text, _ := format.Brief(format.Column{Kind: format.Text}, []byte(beforeCut(word)), maxWord)
	return text
}

// plainBytes are the bytes that have no special meaning in sh, at any place in a word.
const plainBytes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:@%+,"

// ForSh quotes a word for sh, if necessary. The standard library has no such function.
func ForSh(word string) string {
	if word != "" && strings.Trim(word, plainBytes) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// Command quotes words and joins them into a command line, for the kvsh prompt if forPrompt is set and otherwise for
// sh. For sh, it returns "" if a word contains characters that cannot be displayed.
func Command(words []string, forPrompt bool) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		if forPrompt {
			quoted[i] = promptWord(word)
			continue
		}
		if format.Safe(word) != word {
			return ""
		}
		quoted[i] = ForSh(word)
	}
	return strings.Join(quoted, " ")
}

// promptWord quotes a word for the kvsh prompt, if necessary. Unlike format.Word, it does not quote
// a word merely because it begins with a dash, so a flag stays a flag.
func promptWord(word string) string {
	rest := strings.TrimLeft(word, "-")
	if (rest == "" && word != "") || format.Word([]byte(rest)) == rest {
		return word
	}
	return format.Word([]byte(word))
}
