package syntax

import (
	"strings"
	"unicode"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query/glob"
	"kvsh/format/field"
)

// setLike completes a test with like or ilike, by translating its operand into globs. As in
// PostgreSQL, % matches any text, _ matches one character, and a backslash escapes the next
// character. ignoresCase is set for ilike.
func (test *Test) setLike(operand string, ignoresCase bool) error {
	pattern, quoting := unquote(operand)
	backslashes := len(pattern) - len(strings.TrimRight(pattern, `\`))
	if backslashes%2 == 1 {
		return exit.Usagef("%s: the pattern ends with a backslash", quote.Word(test.Text)).WithHint(`write \\ for the backslash itself`)
	}

	// Even like gets a caseless glob, with which a scan detects that case alone decides a result.
	term := &Term{Text: pattern, Quoting: quoting, Operand: field.NewOperand(pattern, field.DoubleQuoted)}
	term.CaselessGlob = likeGlob(pattern, true)
	if !ignoresCase {
		term.Glob = likeGlob(pattern, false)
	}

	// Record the pattern that the user may have meant: with % in place of *, and without curly
	// quotes around it. The command fails if only that pattern matches.
	if meant := strings.ReplaceAll(strings.Trim(pattern, curlyQuotes), "*", "%"); meant != pattern && !strings.Contains(pattern, `\`) {
		term.AsPattern = &Term{Text: meant, Glob: likeGlob(meant, ignoresCase)}
	}

	test.Operator, test.Terms = "like", []*Term{term}

	// In "name like nickname", the pattern may be meant as another field.
	if quoting == field.Bare && pattern != test.Field && !strings.Contains(pattern, "%") {
		test.OperandField = pattern
	}
	return nil
}

// likeGlob translates a pattern of like into a glob, so that A_% becomes A?*. If ignoresCase is
// set, each letter becomes the set of its cases: [Aa]?*. The result is never nil.
func likeGlob(pattern string, ignoresCase bool) []byte {
	translated := []byte{}
	for rest := []byte(pattern); len(rest) > 0; {
		r, size := glob.Unescape(rest)
		switch {
		case rest[0] == '%':
			translated = append(translated, '*')
		case rest[0] == '_':
			translated = append(translated, '?')
		case ignoresCase && unicode.SimpleFold(r) != r:
			set := "[" + string(r)
			for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
				set += string(other)
			}
			translated = append(translated, set+"]"...)
		case strings.ContainsRune("*?[", rune(rest[0])):
			translated = append(translated, '\\', rest[0])
		default:
			// Copy the character with its backslash, if any, because globs have the same escapes.
			translated = append(translated, rest[:size]...)
		}
		rest = rest[size:]
	}
	return translated
}
