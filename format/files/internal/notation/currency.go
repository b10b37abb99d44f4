package notation

import (
	"bytes"
	"strings"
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

// withoutCurrencyNames removes the name of a currency from each end of a cell, as in USD5, $5 USD or
// $5 (USD).
func withoutCurrencyNames(cell []byte) []byte {
	if rest := bytes.TrimLeftFunc(cell, unicode.IsLetter); isCurrency(cell[:len(cell)-len(rest)]) {
		cell = rest
	}

	const around = "(-)"
	isInSuffix := func(r rune) bool { return unicode.IsLetter(r) || strings.ContainsRune(around, r) }
	if rest := bytes.TrimRightFunc(cell, isInSuffix); isCurrency(bytes.Trim(cell[len(rest):], around)) {
		cell = rest
	}
	return bytes.TrimSpace(cell)
}
