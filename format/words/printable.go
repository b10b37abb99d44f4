package words

import (
	"strconv"
	"unicode"
	"unicode/utf8"
)

// IsPrintable reports whether a terminal shows r as a visible character or a plain space, with no
// other effect. It is false for control characters, for characters that change the direction of
// text, for blanks other than the space, and for letters and symbols that look empty. Combining
// marks count as printable, even invisible ones such as variation selectors.
func IsPrintable(r rune) bool {
	switch r {
	case 0x115f, 0x1160, 0x2800, 0x3164, 0xffa0: // the Hangul fillers, and the blank Braille pattern
		return false
	}
	return strconv.IsPrint(r)
}

// IsPlain reports whether text can be shown on a terminal without escapes. It must be valid UTF-8
// and consist of printable characters, and of joiners in places where they have a visible effect.
func IsPlain[T string | []byte](text T) bool {
	for i := 0; i < len(text); {
		n, ok := plainAt(text, i)
		if !ok {
			return false
		}
		i += n
	}
	return true
}

// plainAt returns the size in bytes of the character at text[i], and reports whether it can be
// shown without an escape. For a joiner, that depends on its neighbors.
func plainAt[T string | []byte](text T, i int) (size int, ok bool) {
	r, n := decodeRune(text, i)
	switch {
	case r == utf8.RuneError && n == 1:
		return n, false
	case r == joiner || r == nonJoiner:
		if i+n == len(text) {
			return n, false
		}
		before, _ := utf8.DecodeLastRuneInString(string(text[max(i-utf8.UTFMax, 0):i]))
		after, _ := decodeRune(text, i+n)
		return n, joinerIsVisible(r, before, after)
	}
	return n, IsPrintable(r)
}

// The zero-width joiners are invisible, but change how the characters beside them are drawn.
const (
	nonJoiner = 0x200c // as in Persian words
	joiner    = 0x200d // as in an emoji of a family
)

// joiningScripts are the scripts in which a joiner or nonjoiner can be seen.
var joiningScripts = []*unicode.RangeTable{
	unicode.Arabic, unicode.Syriac, unicode.Nko, unicode.Mongolian, unicode.Devanagari, unicode.Bengali, unicode.Gurmukhi, unicode.Gujarati,
	unicode.Oriya, unicode.Tamil, unicode.Telugu, unicode.Kannada, unicode.Malayalam, unicode.Sinhala, unicode.Khmer, unicode.Myanmar,
}

// joinerIsVisible reports whether r, a joiner or nonjoiner, stands where it can change how its
// neighbors are drawn: inside an emoji, or between characters of joiningScripts. Anywhere else it
// must be escaped, or two different texts would look the same.
func joinerIsVisible(r, before, after rune) bool {
	for _, neighbor := range [...]rune{before, after} {
		if neighbor == utf8.RuneError || !IsPrintable(neighbor) { // missing, or shown as an escape
			return false
		}
	}

	// An emoji is a symbol (category So), which a variation selector or a skin tone may follow.
	const variant, lightSkin, darkSkin = 0xfe0f, 0x1f3fb, 0x1f3ff
	isEmoji := unicode.Is(unicode.So, before) || before == variant || (before >= lightSkin && before <= darkSkin)
	joinsEmoji := r == joiner && isEmoji && unicode.Is(unicode.So, after)
	joinsLetters := unicode.In(before, joiningScripts...) && unicode.In(after, joiningScripts...)
	return joinsEmoji || joinsLetters
}

// decodeRune decodes the rune at s[i], as utf8.DecodeRune does.
func decodeRune[T string | []byte](s T, i int) (rune, int) {
	if s[i] < utf8.RuneSelf {
		return rune(s[i]), 1
	}
	// The copy is of at most four bytes and stays on the stack.
	return utf8.DecodeRuneInString(string(s[i:min(i+utf8.UTFMax, len(s))]))
}
