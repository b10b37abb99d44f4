package field

import (
	"slices"
	"strings"
	"unicode"
)

// IsNearMiss reports whether typed is so close to the name of an existing field that it must be a
// typo. Commands fail because of a near miss, so the rule leaves out the differences that often
// separate two real fields:
//
//	typed    existing  near miss
//	Status   status    yes: letter case
//	api-key  api_key   yes: the words are joined by _, -, a space or nothing
//	stauts   status    yes: two adjacent letters are swapped
//	staus    status    yes: an inner letter is missing
//	statuus  status    yes: an inner letter is added
//	failed   mailed    no: a letter is replaced
//	error    errors    no: the first or last letter is missing or added
//	_id      id        no: the same holds for a first or last separator
//	addr12   addr21    no: digits number a series of fields
//	ts       tls       no: short names resemble each other by chance
//
// In a path with dots, each name has its own first and last letter. A name is no near miss of
// itself.
func IsNearMiss(typed, existing string) bool {
	if typed == existing {
		return false
	}
	typedNames := strings.Split(strings.ToLower(typed), ".")
	existingNames := strings.Split(strings.ToLower(existing), ".")
	return slices.EqualFunc(typedNames, existingNames, func(a, b string) bool {
		return joinWords(a) == joinWords(b) || differByTypo([]rune(a), []rune(b))
	})
}

// IsOneLetterApart reports whether two names differ by one letter that IsNearMiss does not count,
// because it is replaced, or is the first or the last. That describes totel and total, but also
// failed and mailed, so only strict mode refuses it. It leaves out short names, and addr1 beside
// addr2.
func IsOneLetterApart(typed, existing string) bool {
	if strings.HasPrefix(typed, ".") {
		return false // The dot says that the name is no typo.
	}
	a, b := []rune(strings.ToLower(typed)), []rune(strings.ToLower(existing))
	areShortWords := len(a) == minTypoLength && len(b) == minTypoLength // as in cost and host
	if areShortWords || max(len(a), len(b)) < minTypoLength {
		return false
	}

	// Remove what the names have in common at both ends.
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}

	isLetter := func(r rune) bool { return unicode.IsLetter(r) || r == '_' }
	return len(a) <= 1 && len(b) <= 1 && slices.ContainsFunc(slices.Concat(a, b), isLetter)
}

// joinWords removes the separators between the words of a name.
func joinWords(name string) string {
	isSeparator := func(r rune) bool { return r == '_' || r == '-' || r == ' ' }
	inner := strings.TrimFunc(name, isSeparator)
	return strings.Replace(name, inner, strings.Join(strings.FieldsFunc(inner, isSeparator), ""), 1)
}

// minTypoLength is the length that the longer of two names needs for more than case to count.
const minTypoLength = 4

// differByTypo reports whether two different names differ only by a swap or by an inner letter.
func differByTypo(a, b []rune) bool {
	if len(a) < len(b) {
		a, b = b, a
	}
	if len(a) < minTypoLength {
		return false
	}
	switch len(a) - len(b) {
	case 0:
		return differBySwap(a, b)
	case 1:
		return differByInnerLetter(a, b)
	}
	return false
}

// differBySwap compares two different names of equal length.
func differBySwap(a, b []rune) bool {
	i := 0
	for a[i] == b[i] {
		i++
	}
	if i+1 == len(a) || unicode.IsDigit(a[i]) || unicode.IsDigit(b[i]) {
		return false
	}
	isSwap := a[i] == b[i+1] && a[i+1] == b[i]
	return isSwap && slices.Equal(a[i+2:], b[i+2:])
}

// differByInnerLetter reports whether shorter is longer without one of its inner characters.
func differByInnerLetter(longer, shorter []rune) bool {
	for i := 1; i < len(shorter); i++ {
		if longer[i-1] != shorter[i-1] {
			return false
		}
		if !unicode.IsDigit(longer[i]) && slices.Equal(longer[i+1:], shorter[i:]) {
			return true
		}
	}
	return false
}
