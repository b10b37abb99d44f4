package tab

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"kvsh/engine"
	"kvsh/repl"
)

// keysContaining returns the keys that contain a text, ignoring case. Tab falls back on it if no
// key begins with the word. It stops at the deadline or at completionLimit keys, and then marks the
// result as incomplete.
func keysContaining(ctx context.Context, tx engine.Tx, text string, deadline time.Time) (found repl.Completion) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	r := engine.Range{KeysOnly: true, Limit: completionLimit + 1, Match: containsFold(text)}
	for e, err := range tx.WithContext(ctx).Scan(r) {
		if err != nil || len(found.Candidates) == completionLimit {
			found.Incomplete = true
			break
		}
		found.Candidates = append(found.Candidates, repl.Candidate{Text: e.Key})
	}
	return found
}

// containsFold returns a function that reports whether a key contains text, which must not be
// empty. It ignores case, unless text is not valid UTF-8.
func containsFold(text string) func(key []byte) bool {
	if !utf8.ValidString(text) {
		exact := []byte(text)
		return func(key []byte) bool { return bytes.Contains(key, exact) }
	}

	lower := []byte(strings.Map(fold, text))
	containsFolded := func(key []byte) bool { return bytes.Contains(bytes.Map(fold, key), lower) }
	if !isASCII(lower) {
		return containsFolded
	}

	// İ, ı, ſ and the Kelvin sign fold to i, s and k, so a text with one of those letters can also
	// match characters outside ASCII. Only containsFolded finds such a match.
	hasVariants := bytes.ContainsAny(lower, "iks")

	// An ASCII text is compared in place, so that many more keys can be searched before the
	// deadline. Comparing the first and the last byte, with the lower-case bit set, rules out most
	// positions.
	const caseBit = 'a' - 'A'
	first, last := lower[0]|caseBit, lower[len(lower)-1]|caseBit
	return func(key []byte) bool {
		for start, end := 0, len(lower); end <= len(key); start, end = start+1, end+1 {
			if key[start]|caseBit == first && key[end-1]|caseBit == last && bytes.EqualFold(key[start:end], lower) {
				return true
			}
		}
		return hasVariants && !isASCII(key) && containsFolded(key)
	}
}

// hasPrefixFold is strings.HasPrefix, ignoring case.
func hasPrefixFold(text, prefix string) bool {
	return strings.HasPrefix(strings.Map(fold, text), strings.Map(fold, prefix))
}

// fold maps all cases of a letter to one. Going through upper case also unites σ with ς, and i with ı.
func fold(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }

func isASCII(text []byte) bool {
	return !slices.ContainsFunc(text, func(c byte) bool { return c >= utf8.RuneSelf })
}

// preferPrefix returns a lookup that leaves out the candidates that only contain a word, if others begin with it.
func preferPrefix(word string, find lookup) lookup {
	hasPrefix := func(c repl.Candidate) bool { return strings.HasPrefix(c.Text, word) }
	return func(ctx context.Context) repl.Completion {
		found := find(ctx)
		if slices.ContainsFunc(found.Candidates, hasPrefix) {
			found.Candidates = slices.DeleteFunc(found.Candidates, func(c repl.Candidate) bool { return !hasPrefix(c) })
		}
		return found
	}
}
