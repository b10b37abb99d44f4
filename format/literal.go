package format

import (
	"kvsh/format/words"
)

// Keys and values can hold any bytes, including escape sequences that a terminal would obey. These
// functions make them safe to print. Quote and Word return a word in the syntax of the kvsh shell
// (package words), which the user can paste into a command. Safe is only for reading:
//
//	input    Quote     Word      Safe
//	user:1   "user:1"  user:1    user:1
//	a b      "a b"     "a b"     a b
//	a<LF>b   "a\nb"    "a\nb"    a\nb

// Quote returns b in double quotes, as one line that is safe on a terminal. The kvsh shell reads
// the result back as b.
func Quote(b []byte) string { return string(AppendQuote(nil, b)) }

// AppendQuote appends the word that Quote returns to dst.
func AppendQuote(dst, b []byte) []byte {
	return append(words.AppendEscaped(append(dst, '"'), b, true), '"')
}

// Word is like Quote, but leaves out the quotes if the kvsh shell does not need them. It keeps them
// if b begins with -, which looks like a flag.
func Word(b []byte) string {
	if isBare(b) {
		return string(b)
	}
	return Quote(b)
}

func isBare(b []byte) bool { return words.IsBare(b) && b[0] != '-' }

// Safe returns s with escapes for the characters that must not reach a terminal, including
// newlines. It does not escape quotes and backslashes, so the result cannot always be converted
// back to s.
func Safe(s string) string {
	if words.IsPlain(s) {
		return s
	}
	return string(words.AppendEscaped(nil, s, false))
}
