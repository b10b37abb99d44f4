package server

import (
	"bytes"
	"context"
)

// literal returns what every match of a glob begins with.
func literal(pattern []byte) string {
	if i := bytes.IndexAny(pattern, `*?[\`); i >= 0 {
		pattern = pattern[:i]
	}
	return string(pattern)
}

// match reports whether a text matches a glob of Redis, as Redis does: a "?" is one byte, [!a] has a "!", and [z-a] is [a-z].
// glob.Match follows the rules of a shell instead. After a mismatch, match goes back to the last star only. So it takes at
// most the product of both lengths. It returns true if the context ends before, as engine.Range wants it.
func match(ctx context.Context, pattern, text []byte) bool {
	p, star, from := 0, -1, 0 // from is the place in text where the last star ends
	steps := 0                // since the last look at ctx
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

		if star < 0 {
			return false
		}
		from++
		p, t = star+1, from
	}
	return len(bytes.Trim(pattern[p:], "*")) == 0
}

// matchByte compares a byte with what a pattern begins with, and returns the length of that.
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
