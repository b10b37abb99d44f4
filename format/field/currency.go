package field

import (
	"bytes"
	"unicode"
	"unicode/utf8"
)

// IsCurrency reports whether a word is nothing but the name of a currency, such as €, US$, CHF or zł.
func IsCurrency(word []byte) bool {
	word = bytes.TrimSuffix(word, []byte("."))
	switch string(word) {
	case "$", "€", "£", "zł", "Kč", "Ft", "lei", "Fr", "Kr", "TL", "Rp", "RM", "руб", "р", "грн", "лв", "円", "元", "원":
		return true
	}
	isForeign := func(r rune) bool { return !isLetter(r) && !unicode.Is(unicode.Sc, r) }
	return utf8.RuneCount(word) <= len("MOP$") && !bytes.ContainsFunc(word, isForeign) && isCurrency(word)
}
