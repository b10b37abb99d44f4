// Package glob matches texts against the wildcard patterns of a shell.
package glob

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"unicode/utf8"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
)

// HasWildcard reports whether a word has a character that is special in a glob.
func HasWildcard(word string) bool { return strings.ContainsAny(word, "*?[") }

// WithHint adds a hint to the error about a missing key that looks like a glob, for a command that takes it literally.
func WithHint(err error) error {
	missing, ok := errors.AsType[*exit.MissingKeyError](err)
	if !ok || !HasWildcard(missing.Key) {
		return err
	}
	return &exit.Error{Err: err, Hint: notice.Hint("show the keys that the pattern selects", "list", "-v", missing.Key)}
}

// Escape returns the pattern that only a text matches.
func Escape(text string) string {
	escaped := make([]byte, 0, len(text))
	for _, c := range []byte(text) {
		if strings.IndexByte(`*?[\`, c) >= 0 {
			escaped = append(escaped, '\\')
		}
		escaped = append(escaped, c)
	}
	return string(escaped)
}

// Check returns an error if a pattern ends too early. Match treats such a pattern as if its last set were closed.
func Check(pattern []byte) error {
	for len(pattern) > 0 {
		n, _ := matchOne(pattern, 0)
		switch {
		case n > len(pattern):
			return errors.New(`"[" is not closed`)
		case string(pattern) == `\`:
			return errors.New(`nothing after "\"`)
		}
		pattern = pattern[n:]
	}
	return nil
}

// Cut returns the text that every match of a pattern begins with, and the rest of the pattern.
func Cut(pattern []byte) (literal string, rest []byte) {
	var b []byte
	for i := 0; i < len(pattern); i++ {
		switch pattern[i] {
		case '*', '?', '[':
			return string(b), pattern[i:]
		case '\\':
			i = min(i+1, len(pattern)-1)
		}
		b = append(b, pattern[i])
	}
	return string(b), nil
}

// In a glob pattern, * matches any text, ? matches one character, [a-z] matches a character in the set, [!a-z] or [^a-z]
// matches a character outside it, and \ escapes the next character. A byte that is not valid UTF-8 counts as one character.

// Match reports whether a pattern matches a whole key. After a mismatch it goes back to the last star only. So the time it
// takes is at most in proportion to the product of both lengths. It returns true if the context ends before, as
// engine.Range wants it.
func Match(ctx context.Context, pattern, key []byte) bool {
	p, star, from := 0, -1, 0 // from is the place in key where the last star ends
	steps := 0                // since the last look at ctx
	for at := 0; at < len(key); {
		if p < len(pattern) && pattern[p] == '*' {
			star, from = p, at
			p++
			continue
		}

		c, size := char(key[at:])
		n, ok := matchOne(pattern[p:], c)
		if steps += n + 1; steps > 1<<16 {
			steps = 0
			if ctx.Err() != nil {
				return true
			}
		}

		if ok {
			p = min(p+n, len(pattern))
			at += size
			continue
		}

		if star < 0 {
			return false
		}
		_, size = char(key[from:])
		from += size
		p, at = star+1, from
	}
	return len(bytes.Trim(pattern[p:], "*")) == 0
}

// matchOne compares a character with what a pattern begins with, and returns the length of that. If it is a set that is not
// closed, the length is greater than that of the pattern.
func matchOne(pattern []byte, c rune) (n int, ok bool) {
	switch {
	case len(pattern) == 0:
		return 0, false
	case pattern[0] == '?':
		return 1, true
	case pattern[0] != '[' && pattern[0] != '\\' && pattern[0] < utf8.RuneSelf: // nearly always
		return 1, rune(pattern[0]) == c
	case pattern[0] != '[':
		p, n := Unescape(pattern)
		return n, p == c
	}
	i, not := 1, len(pattern) > 1 && (pattern[1] == '!' || pattern[1] == '^')
	if not {
		i++
	}
	for first := i; i < len(pattern) && (pattern[i] != ']' || i == first); { // a ] that comes first is itself
		low, size := Unescape(pattern[i:])
		high := low
		if i += size; i+1 < len(pattern) && pattern[i] == '-' && pattern[i+1] != ']' {
			high, size = Unescape(pattern[i+1:])
			i += 1 + size
		}
		ok = ok || (low <= c && c <= high)
	}
	return i + 1, ok != not
}

// Unescape returns the first character of a pattern, or the one after a \, and the length.
func Unescape(pattern []byte) (c rune, size int) {
	if pattern[0] == '\\' && len(pattern) > 1 {
		c, size = char(pattern[1:])
		return c, size + 1
	}
	return char(pattern)
}

// char returns the first character of a text and its size. A byte that is not UTF-8 is a negative number.
func char(text []byte) (rune, int) {
	if text[0] < utf8.RuneSelf {
		return rune(text[0]), 1
	}
	c, n := utf8.DecodeRune(text)
	if c == utf8.RuneError && n == 1 {
		return -1 - rune(text[0]), 1
	}
	return c, n
}
