package server

import (
	"bytes"
	"context"
)

// literal returns the part of a glob pattern before its first special character. Every match has
// this prefix, so a scan can be limited to it.
func literal(pattern []byte) string {
	if i := bytes.IndexAny(pattern, `*?[\`); i >= 0 {
		pattern = pattern[:i]
	}
	return string(pattern)
}

// match reports whether text matches a Redis glob pattern, as in KEYS and SCAN. It follows Redis's
// rules, whereas glob.Match follows the shell's, and the * of path.Match stops at a slash:
//
//	pattern  matches
//	*        any sequence of bytes
//	?        one byte, even within a multi-byte character
//	[a-z]    one byte of a set; [z-a] means the same
//	[^a]     one byte that is not in the set; "!" does not negate
//	\x       the byte x
//
// After a mismatch, match backtracks only to the last star, so its time is at most proportional to
// the product of the two lengths. A long match checks ctx now and then, and returns true if ctx has
// ended, as engine.Range.Match allows. The caller must then check ctx itself.
func match(ctx context.Context, pattern, text []byte) bool {
	// p and t are the positions in pattern and text. star is the position of the last star, or -1,
	// and from is the position in text up to which that star has matched.
	p, star, from := 0, -1, 0
	steps := 0 // the work done since ctx was last checked
	for t := 0; t < len(text); {
		if p < len(pattern) && pattern[p] == '*' {
			star, from = p, t
			p++
			continue
		}

		n, ok := matchByte(pattern[p:], text[t])
		if steps += n + 1; steps > 1<<16 {
			steps = 0
			if ctx.Err() != nil {
				return true
			}
		}
		if ok {
			p += n
			t++
			continue
		}

		// Backtrack: let the last star match one more byte, and retry the pattern after it.
		if star < 0 {
			return false
		}
		from++
		p, t = star+1, from
	}

	// The text is used up, so only stars may remain in the pattern.
	return len(bytes.Trim(pattern[p:], "*")) == 0
}

// matchByte reports whether b matches the first element of pattern, and returns the length of that
// element. An element is a plain byte, a "?", an escaped byte, or a set in brackets.
func matchByte(pattern []byte, b byte) (n int, ok bool) {
	switch {
	case len(pattern) == 0:
		return 0, false
	case pattern[0] == '?':
		return 1, true
	case pattern[0] == '\\' && len(pattern) > 1:
		return 2, pattern[1] == b
	case pattern[0] != '[':
		return 1, pattern[0] == b
	}

	// The element is a set. If its closing bracket is missing, it extends to the end of the
	// pattern.
	i, not := 1, len(pattern) > 1 && pattern[1] == '^'
	if not {
		i++
	}
	for ; i < len(pattern) && pattern[i] != ']'; i++ {
		if pattern[i] == '\\' && i+1 < len(pattern) {
			i++
			ok = ok || pattern[i] == b
			continue
		}
		lo, hi := pattern[i], pattern[i]
		if i+2 < len(pattern) && pattern[i+1] == '-' {
			i += 2
			hi = pattern[i]
		}
		ok = ok || (min(lo, hi) <= b && b <= max(lo, hi))
	}
	return min(i+1, len(pattern)), ok != not
}
