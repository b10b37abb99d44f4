package field

import "bytes"

// Natural order is the order of sort -V and of Debian's versions. A text is read as words and
// numbers in turn. Numbers compare by their value, and in words letters come before punctuation:
//
//	job:2 < job:10    1.9 < 1.10 < 1.10a < 1.10.1
//
// A prerelease comes before its release. It is marked by a tilde, as in 2.0~rc1, or by a hyphen
// between a dotted number and a letter, as in 2.0.0-rc1. The second form comes from Semantic
// Versioning; sort -V does not know it.
//
// Each text is encoded so that the encodings compare bytewise, which lets the rest of a sort treat
// them as ordinary texts.

// These bytes of the encoding order the ways in which a word can go on. A letter stands for itself.
const (
	prereleaseMark  = 1
	endOfWordMark   = 2
	punctuationMark = 0xff // followed by the byte itself
)

// NaturalSortKey is like NewSortKey, but puts every value that is not empty in natural order.
func NaturalSortKey(v Value, d Direction) SortKey {
	return firstSortKey(v, d, func(e Value) SortKey {
		if e.Empty() {
			return SortKey{Class: EmptyClass}
		}
		return SortKey{Class: TextClass, text: encodeNatural(e.Text())}
	})
}

func encodeNatural(text []byte) []byte {
	code := make([]byte, 0, 2*len(text)+4)
	followsDottedNumber := false
	for len(text) > 0 {
		wordEnd := bytes.IndexAny(text, "0123456789")
		if wordEnd < 0 {
			wordEnd = len(text)
		}
		numberEnd := digitsEnd(text, wordEnd)
		word, number := text[:wordEnd], text[wordEnd:numberEnd]
		text = text[numberEnd:]

		code = appendNaturalWord(code, word, followsDottedNumber)
		code = appendNaturalNumber(code, number)
		followsDottedNumber = string(word) == "."
	}
	// The end counts as one more word, which is empty. So 1.0~rc1 < 1.0 < 1.0a.
	return append(code, endOfWordMark)
}

func appendNaturalWord(code, word []byte, followsDottedNumber bool) []byte {
	isLabel := len(word) > 1 && word[0] == '-' && isLetter(rune(word[1]))
	if followsDottedNumber && isLabel {
		code = append(code, prereleaseMark)
		word = word[1:]
	}
	for _, c := range word {
		switch {
		case c == '~':
			code = append(code, prereleaseMark)
		case isLetter(rune(c)):
			code = append(code, c)
		default:
			code = append(code, punctuationMark, c)
		}
	}
	return append(code, endOfWordMark)
}

// appendNaturalNumber appends the length of a number, and then its digits. Without leading zeros,
// a longer number is a greater one. The length is written as a sum of bytes, of which all but the
// last are 255.
func appendNaturalNumber(code, digits []byte) []byte {
	digits = bytes.TrimLeft(digits, "0")
	for range len(digits) / 255 {
		code = append(code, 255)
	}
	code = append(code, byte(len(digits)%255))
	return append(code, digits...)
}
