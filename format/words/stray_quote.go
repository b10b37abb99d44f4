package words

import "strings"

// A stray quote is a quote that follows unquoted text in the same word, other than a quoted value
// after =. It is an error, because it has two readings:
//
//	set name O'Brien    the quote belongs to the text
//	get user:'a b'      the quote begins a quoted part, as it does in sh
//
// The error does not choose between them. Its hint shows how to write each.

const strayQuoteHint = `quote the whole key or value, as in 'user:a b' or "it's late"`

// strayQuoteError returns the error for the word that begins at wordStart. s.pos must be at the
// stray quote. The error points at the first quote in the word.
func (s *splitter) strayQuoteError(wordStart int) error {
	if beginsJSON(s.src[wordStart]) {
		return s.invalidJSONError(wordStart)
	}

	firstQuote := wordStart + strings.IndexAny(s.src[wordStart:], `"'`)
	return s.withLine(&SyntaxError{Offset: firstQuote, Reason: "a quote inside a word", Hint: strayQuoteHint})
}
