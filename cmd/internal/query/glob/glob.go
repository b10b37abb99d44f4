// Package glob matches texts against the wildcard patterns of a shell:
//
//	pattern  matches
//	*        any text, even an empty one or one with slashes
//	?        one character
//	[a-z]    one character in the set
//	[!a-z]   one character outside the set; [^a-z] is the same
//	\*       the character after the backslash
//
// A byte that is not valid UTF-8 counts as one character. MatchRedis has the slightly different
// rules of Redis.
//
// path.Match does not fit keys, because its * stops at a slash: user* would miss user/1. The
// library gobwas/glob refuses a set of several ranges, such as [a-z0-9].
package glob

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"unicode/utf8"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
)

// HasWildcard reports whether a word contains *, ? or [, even after a backslash.
func HasWildcard(word string) bool { return strings.ContainsAny(word, "*?[") }

// WithHint is for a command that takes its key literally. If err says that a key is missing, and
// that key looks like a glob, WithHint adds a hint to use list. It returns other errors unchanged.
func WithHint(err error) error {
	missing, ok := errors.AsType[*exit.MissingKeyError](err)
	if !ok || !HasWildcard(missing.Key) {
		return err
	}
	return &exit.Error{Err: err, Hint: notice.Hint("show the keys that the pattern selects", "list", "-v", missing.Key)}
}

// Escape returns a pattern that matches text and nothing else.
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

// Check returns an error if a pattern ends inside a set, or with a lone backslash. Match accepts
// such a pattern anyway, and treats its last set as if it were closed.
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

// Cut splits a pattern at its first wildcard, so that user:*:cart gives "user:" and "*:cart". Every
// match begins with literal, from which the escapes are removed. rest is nil if the pattern has no
// wildcard.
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

// Match reports whether a pattern matches a whole key. If ctx ends during a long match, it gives up
// and returns true, as engine.Range.Match allows. The caller must then check ctx itself.
func Match(ctx context.Context, pattern, key []byte) bool {
	return match(ctx, shellSyntax, pattern, key)
}

// A syntax selects the rules for the elements of a pattern other than the star.
type syntax uint8

const (
	shellSyntax syntax = iota // see matchOne
	redisSyntax               // see matchByte
)

// stepsPerCheck is about how many bytes of the pattern match examines between two checks of its
// context.
const stepsPerCheck = 1 << 16

// match implements Match and MatchRedis.
//
// A star matches no text at first. After a mismatch, the latest star takes one more character, and
// matching resumes behind it. Earlier stars are never revisited, so the time is at most
// proportional to the product of the two lengths.
func match(ctx context.Context, rules syntax, pattern, key []byte) bool {
	// p and at are the current offsets in pattern and key. star is the offset of the latest star in
	// pattern, or -1, and from is the offset in key where the text that this star matches ends.
	p, star, from := 0, -1, 0
	steps := 0 // the work done since ctx was last checked
	for at := 0; at < len(key); {
		if p < len(pattern) && pattern[p] == '*' {
			star, from = p, at
			p++
			continue
		}

		// Compare the next element, of n bytes, with the next character, of size bytes.
		n, size, ok := 1, 1, false
		switch {
		case p < len(pattern) && isPlain(pattern[p]):
			ok = pattern[p] == key[at]
		case rules == redisSyntax:
			n, ok = matchByte(pattern[p:], key[at])
		default:
			var c rune
			c, size = char(key[at:])
			n, ok = matchOne(pattern[p:], c)
		}

		steps += n + 1
		if steps > stepsPerCheck {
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
		if rules == shellSyntax {
			_, size = char(key[from:])
		}
		from += size
		p, at = star+1, from
	}

	// The key is used up, so only stars may remain in the pattern.
	return len(bytes.Trim(pattern[p:], "*")) == 0
}

// isPlain reports whether a byte of a pattern, other than a star, is an ASCII character that stands
// for itself. That is the common case, and means the same in both syntaxes.
func isPlain(b byte) bool { return b < utf8.RuneSelf && b != '?' && b != '[' && b != '\\' }

// matchOne reports whether c matches the first element of a pattern: a character, an escaped
// character, a ? or a set. It takes a star for an ordinary character. n is the length of the
// element in bytes, and is greater than len(pattern) if the element is a set that is not closed.
func matchOne(pattern []byte, c rune) (n int, ok bool) {
	switch {
	case len(pattern) == 0:
		return 0, false
	case pattern[0] == '?':
		return 1, true
	case pattern[0] != '[':
		p, n := Unescape(pattern)
		return n, p == c
	}

	// The element is a set. A ] at its start is a member, and does not close it.
	i, not := 1, len(pattern) > 1 && (pattern[1] == '!' || pattern[1] == '^')
	if not {
		i++
	}
	for first := i; i < len(pattern) && (pattern[i] != ']' || i == first); {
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

// Unescape returns the first character of a pattern, or the second if the first is a backslash.
// size is the number of bytes read. The pattern must not be empty.
func Unescape(pattern []byte) (c rune, size int) {
	if pattern[0] == '\\' && len(pattern) > 1 {
		c, size = char(pattern[1:])
		return c, size + 1
	}
	return char(pattern)
}

// char returns the first character of a text and its size. A byte that is not valid UTF-8 becomes a
// negative number, so that it equals only the same byte.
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
