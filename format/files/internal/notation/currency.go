package notation

import (
	"bytes"
	"regexp"
	"sync"
	"unicode"
	"unicode/utf8"
)

// isCurrency reports whether a word is nothing but the name of a currency, such as €, US$, CHF or zł.
func isCurrency(word []byte) bool {
	word = bytes.TrimSuffix(word, []byte("."))
	switch string(word) {
	case "$", "€", "£", // The commonest symbols need no decoding.
		"USD", "EUR", "GBP", "JPY", "CHF", "CAD", "AUD", "NZD", "CNY", "HKD", "SGD", "KRW",
		"INR", "SEK", "NOK", "DKK", "PLN", "CZK", "HUF", "RUB", "TRY", "BRL", "MXN", "ZAR",
		"Rs", "kr", "Kr", "zł", "Kč", "Ft", "lei", "Fr", "TL", "Rp", "RM",
		"руб", "р", "грн", "лв", "円", "元", "원":
		return true
	}

	// Any other currency is a symbol, perhaps with the letters of a country.
	isSymbol := func(r rune) bool { return unicode.Is(unicode.Sc, r) }
	isOther := func(r rune) bool { return !isSymbol(r) && (r > unicode.MaxASCII || !isLetter(byte(r))) }
	isShort := utf8.RuneCount(word) <= len("MOP$")
	return isShort && bytes.ContainsFunc(word, isSymbol) && !bytes.ContainsFunc(word, isOther)
}

// currencyWord matches a word with the punctuation that a currency may have, as in Rs. and (USD).
var currencyWord = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\(\pL+\)|\pL+\.?`)
})

// withoutCurrencyNames removes the names of currencies from a cell such as USD5 or $5 (USD).
func withoutCurrencyNames(cell []byte) []byte {
	return bytes.TrimSpace(currencyWord().ReplaceAllFunc(cell, func(word []byte) []byte {
		if isCurrency(bytes.Trim(word, "()")) {
			return nil
		}
		return word
	}))
}
