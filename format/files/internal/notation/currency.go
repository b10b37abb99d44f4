package notation

import (
	"bytes"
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

// withoutCurrencyNames removes the name of a currency, such as USD or Rs., from each end of a cell.
func withoutCurrencyNames(cell []byte) []byte {
	isInName := func(r rune) bool { return unicode.IsLetter(r) || r == '.' }
	if rest := bytes.TrimLeftFunc(cell, isInName); isCurrency(cell[:len(cell)-len(rest)]) {
		cell = rest
	}
	if rest := bytes.TrimRightFunc(cell, isInName); isCurrency(cell[len(rest):]) {
		cell = rest
	}
	return bytes.TrimSpace(cell)
}
