// Package words is the one grammar of words that the shell, scripts, imports and printed commands
// share.
//
// A word is bare, 'literal' or "escaped \n \x1b \u{1F600}". Adjacent parts join, but a quote must
// not follow bare text, except for a value after =, as in note='a b'. A # at the start of a word
// begins a comment; ; or a line end (LF, CRLF or CR) ends a command; an open quote continues on the
// next line. A JSON object or array that begins a word needs no quotes: its text is taken as it is.
// Split and Script read words, Quote writes them.
//
// Other programs should not use this package.
package words
