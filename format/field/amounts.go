package field

import (
	"bytes"
	"slices"
	"strings"
	"unicode"
)

// A text with digits may be an amount or a date that kvsh cannot read, such as $1,200, or it may be
// a code, such as the ticket A/5 21171. A result that leaves out an amount is wrong, whereas a code
// has no place among the numbers. This file tells them apart.

// isCode reports whether a text that has a digit looks like a hash, a postal code or another ID.
func isCode(text []byte) bool {
	firstDigit := slices.IndexFunc(text, isDigit)
	prefix, rest := text[:firstDigit], text[firstDigit:]
	if bytes.ContainsFunc(prefix, isLetter) {
		return !startsWithMonth(prefix) && !isCurrency(prefix) && !isAmountAfterWord(prefix, rest)
	}

	hasInnerLetter := bytes.ContainsFunc(bytes.TrimRightFunc(rest, isNoDigit), isLetter)
	return isHash(text) || isPostalCode(text) || (hasInnerLetter && isAlphanumeric(text) && !hasOnlyWords(text))
}

// isAmountAfterWord reports whether a text is an amount in a currency that isCurrency does not list, as
// AED 1,200 and Fr. 9.50 are. A code has neither thousands nor decimals.
func isAmountAfterWord(prefix, rest []byte) bool {
	return bytes.HasSuffix(prefix, []byte(" ")) && bytes.ContainsAny(rest, ",.") && len(bytes.Trim(rest, "0123456789,.")) == 0
}

// startsLikeCode is a quick test for the commonest codes, such as A17 and ORD-17, which keeps a scan
// of them fast. They begin with letters that are neither a month nor a currency.
func startsLikeCode(text []byte) bool {
	n := 0
	for n < len(text) && isLetter(rune(text[n])) {
		n++
	}
	isBeforeNumber := n < len(text) && (isDigit(text[n]) || text[n] == '-')
	if n == 0 || !isBeforeNumber {
		return false
	}
	return n == 1 || (!startsWithMonth(text) && !isCurrency(text[:n]))
}

func isNoDigit(r rune) bool { return r < '0' || r > '9' }

// isHash reports whether text is hexadecimal, and at least as long as a short hash of Git.
func isHash(text []byte) bool {
	const minLength = 7
	isHexadecimal := len(bytes.Trim(text, "0123456789abcdefABCDEF")) == 0
	return len(text) >= minLength && isHexadecimal && bytes.ContainsFunc(text, isLetter)
}

// isPostalCode recognizes the forms 12345-6789 and 1012 AB, except for a size such as 1012 KB.
func isPostalCode(text []byte) bool {
	switch digitsEnd(text, 0) {
	case len("12345"):
		return len(text) == len("12345-6789") && text[5] == '-' && digitsEnd(text, 6) == len(text)
	case len("1012"):
		letters := bytes.TrimPrefix(text[4:], []byte(" "))
		areTwoCapitals := len(letters) == 2 && unicode.IsUpper(rune(letters[0])) && unicode.IsUpper(rune(letters[1]))
		return areTwoCapitals && !slices.Contains(unitWords, strings.ToLower(string(letters)))
	}
	return false
}

// isCurrency reports whether the text beside a number names a currency, as $, US$ and EUR do.
func isCurrency(text []byte) bool {
	switch string(bytes.TrimFunc(text, func(r rune) bool { return !isLetter(r) })) {
	case "USD", "EUR", "GBP", "JPY", "CHF", "CAD", "AUD", "NZD", "CNY", "HKD", "SGD", "KRW", "INR", "SEK", "NOK", "DKK",
		"PLN", "CZK", "HUF", "RUB", "TRY", "BRL", "MXN", "ZAR", "Rs", "kr":
		return true
	}
	return bytes.ContainsFunc(text, func(r rune) bool { return r == '$' || (r > unicode.MaxASCII && unicode.Is(unicode.Sc, r)) })
}

// IsSpelledAs reports whether v, which cannot be compared with o, would be the number o without its
// currency and its separators. So 1200 is spelled as "$1,200.00" and as "1.200,00 €", and 20261101
// as the date 2026-11-01.
func (o *Operand) IsSpelledAs(v Value) bool {
	if !o.isNumber {
		return false
	}
	var s scalar
	s.classify(v)
	text := string(s.text)
	start, end := strings.IndexAny(text, "0123456789"), len(strings.TrimRightFunc(text, isNoDigit))
	if start < 0 {
		return false
	}
	if s.isDate() {
		return strings.Join(strings.FieldsFunc(text, isNoDigit), "") == string(o.text)
	}

	if text[:start] == "$." {
		start-- // The amount has only cents.
	}
	prefix, figure, suffix := text[:start], text[start:end], text[end:]
	for _, affix := range []string{prefix, suffix} {
		if strings.Trim(affix, "+-() ") != "" && !isCurrency([]byte(affix)) {
			return false
		}
	}

	sign := ""
	if strings.ContainsAny(prefix, "-(") {
		sign = "-"
	}
	// Either a point or a comma may be the decimal mark, but the comma in 1,000 separates thousands.
	return slices.ContainsFunc([]string{".", ","}, func(mark string) bool {
		var d decimal
		integer, fraction, _ := strings.Cut(figure, mark)
		if mark == "," && len(fraction) == len("000") && !strings.Contains(integer, ".") {
			return false
		}
		plain := sign + withoutGrouping(integer) + "." + fraction
		return d.parse([]byte(plain)) && o.compareNumber(&d) == 0
	})
}

// withoutGrouping removes the separators of thousands from an integer such as 1,200. It leaves a
// text such as 1,2 unchanged, whose last group does not have three digits.
func withoutGrouping(integer string) string {
	groups := strings.FieldsFunc(integer, func(r rune) bool { return strings.ContainsRune(",.'", r) || unicode.IsSpace(r) })
	if len(groups) < 2 || len(groups[len(groups)-1]) != len("000") {
		return integer
	}
	return strings.Join(groups, "")
}
