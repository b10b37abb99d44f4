package glob

import "context"

// MatchRedis is like Match for a pattern of Redis, as in KEYS and SCAN. Such a pattern works on
// bytes instead of characters, and its sets have other rules:
//
//	pattern  matches
//	?        one byte, even within a multi-byte character
//	[z-a]    the same as [a-z]
//	[!a]     "!" or "a"; only ^ negates a set
//	[]       nothing, because a ] closes a set even at its start
func MatchRedis(ctx context.Context, pattern, key []byte) bool {
	return match(ctx, redisSyntax, pattern, key)
}

// matchByte is like matchOne for a pattern of Redis. n is never greater than len(pattern).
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
