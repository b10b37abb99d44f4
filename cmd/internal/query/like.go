package query

import (
	"context"
	"strings"
	"unicode"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/quote"
	"kvsh/format/field"
)

// setLike makes c a test with like or ilike. As in PostgreSQL, % matches any text, _ matches one character, and a
// backslash escapes the next character.
func (c *condition) setLike(operand string, ignoresCase bool) error {
	pattern, quoting := unquote(operand)
	backslashes := len(pattern) - len(strings.TrimRight(pattern, `\`))
	if backslashes%2 == 1 {
		return exit.Usagef("%s: the pattern ends with a backslash", quote.Word(c.text)).WithHint(`write \\ for the backslash itself`)
	}
	t := &term{text: pattern, quoting: quoting, operand: field.NewOperand(pattern, field.DoubleQuoted)}
	t.caselessGlob = likeGlob(pattern, true)
	if !ignoresCase {
		t.glob = likeGlob(pattern, false)
	}
	if meant := strings.ReplaceAll(strings.Trim(pattern, curlyQuotes), "*", "%"); meant != pattern && !strings.Contains(pattern, `\`) {
		t.like = &term{text: meant, glob: likeGlob(meant, ignoresCase)}
	}
	c.operator, c.terms = "like", []*term{t}
	if quoting == field.Bare && pattern != c.name && !strings.Contains(pattern, "%") {
		c.operandField = pattern
	}
	return nil
}

// likeGlob translates a pattern of like into a glob.
func likeGlob(pattern string, ignoresCase bool) []byte {
	glob := []byte{}
	for rest := []byte(pattern); len(rest) > 0; {
		r, size := escaped(rest)
		switch {
		case rest[0] == '%':
			glob = append(glob, '*')
		case rest[0] == '_':
			glob = append(glob, '?')
		case ignoresCase && unicode.SimpleFold(r) != r:
			set := "[" + string(r)
			for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
				set += string(other)
			}
			glob = append(glob, set+"]"...)
		case strings.ContainsRune("*?[", rune(rest[0])):
			glob = append(glob, '\\', rest[0])
		default: // globs have the same escapes
			glob = append(glob, rest[:size]...)
		}
		rest = rest[size:]
	}
	return glob
}

// isLike reports whether v matches the pattern. Since like ignores case in SQLite, a difference in case alone is a caveat.
func (t *term) isLike(ctx context.Context, v field.Value) (bool, field.Doubt) {
	switch {
	case v.Empty():
		return t.text == "", field.NoDoubt
	case !MatchGlob(ctx, t.caselessGlob, v.Text()):
		if t.like != nil {
			t.like.equal(ctx, v) // sets t.like.matched
		}
		return false, field.NoDoubt
	case t.glob != nil && !MatchGlob(ctx, t.glob, v.Text()):
		return false, field.LetterCase
	}
	t.matched = true
	return true, field.NoDoubt
}
