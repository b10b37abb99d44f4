package format

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"unicode/utf16"
	"unicode/utf8"

	"kvsh/format/words"
)

// Many programs escape more than JSON requires. Python writes José as Jos\u00e9, and PHP writes /
// as \/. The functions here resolve such optional escapes, so the result is the same JSON with the
// same lines. It is shorter than the original if it differs at all.

// Readable returns a value for people. If the value is JSON, its optional escapes are resolved,
// except for characters that a terminal would not show as themselves.
func Readable(value []byte) []byte {
	if resolved := ReadableLine(value); len(resolved) < len(value) && json.Valid(value) {
		return resolved
	}
	return value
}

// Shown returns a value as these options show it: as Readable returns it if ResolvesEscapes is
// true, and otherwise as it is stored.
func (o Options) Shown(value []byte) []byte {
	if o.ResolvesEscapes() {
		return Readable(value)
	}
	return value
}

// ReadableLine is Readable for whole lines of a value that is known to be JSON.
func ReadableLine(text []byte) []byte { return resolveEscapes(text, true) }

// Unescaped resolves the optional escapes in whole lines of JSON, even for invisible characters,
// for a search. The caller must check that the value is JSON, which is best left until the search
// has found something.
func Unescaped(text []byte) []byte { return resolveEscapes(text, false) }

// resolveEscapes replaces the optional escapes in text by their characters. If onlyVisible is set,
// it keeps the escapes of characters that a terminal would not show as themselves. It returns text
// itself if there are no optional escapes.
func resolveEscapes(text []byte, onlyVisible bool) []byte {
	var resolved []byte
	copied := 0 // text[:copied] has been converted into resolved
	for at := 0; at < len(text); {
		n := bytes.IndexByte(text[at:], '\\')
		if n < 0 {
			break
		}
		at += n
		r, size := optionalEscape(text[at:])
		if size == 0 {
			// Skip the escaped character too, so that the second half of \\ does not begin an
			// escape.
			at += len(`\\`)
			continue
		}

		if resolved == nil {
			resolved = make([]byte, 0, len(text))
		}
		resolved = append(resolved, text[copied:at]...)
		copied = at + size
		if onlyVisible && !isVisibleBetween(resolved, r, text[copied:]) {
			resolved = append(resolved, text[at:copied]...)
		} else {
			resolved = utf8.AppendRune(resolved, r)
		}
		at = copied
	}

	if resolved == nil {
		return text
	}
	return append(resolved, text[copied:]...)
}

// optionalEscape decodes the escape that text begins with. The size is 0 if there is none, or if
// JSON cannot do without it, as for a quote, a control character or half of a surrogate pair. It is
// also 0 for \ufffd.
func optionalEscape(text []byte) (r rune, size int) {
	if bytes.HasPrefix(text, []byte(`\/`)) {
		return '/', len(`\/`)
	}
	r, size = escapedUnit(text), len(`\u0000`)
	if utf16.IsSurrogate(r) {
		r, size = utf16.DecodeRune(r, escapedUnit(text[size:])), 2*size
	}
	if r < ' ' || r == '"' || r == '\\' || r == utf8.RuneError {
		return 0, 0
	}
	return r, size
}

// escapedUnit returns the UTF-16 code unit of the \u escape that text begins with, or 0 if there is
// no such escape.
func escapedUnit(text []byte) rune {
	if len(text) < len(`\u0000`) || text[0] != '\\' || text[1] != 'u' {
		return 0
	}
	var unit [2]byte
	if _, err := hex.Decode(unit[:], text[2:6]); err != nil {
		return 0
	}
	return rune(unit[0])<<8 | rune(unit[1])
}

// isVisibleBetween reports whether a terminal shows r as itself between the texts before and after.
// The neighbors matter for the joiners in emoji and in Persian words, which have a visible effect
// only in some places. The text after r may still begin with an escape.
func isVisibleBetween(before []byte, r rune, after []byte) bool {
	if words.IsPrintable(r) {
		return true
	}
	previous, _ := utf8.DecodeLastRune(before)
	next, size := optionalEscape(after)
	if size == 0 {
		next, _ = utf8.DecodeRune(after)
	}
	return words.IsPlain(string([]rune{previous, r, next}))
}

// JSONProblem returns the text of a syntax error of encoding/json; see words.JSONProblem.
func JSONProblem(err error) string { return words.JSONProblem(err) }
