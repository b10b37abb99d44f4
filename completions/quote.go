package completions

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"kvsh/format/words"
)

// bash puts a completion into the command line as it is, so kvsh has to quote it. The part of the
// word that the user has typed (Line.Raw) stays, and the rest continues in the same kind of quotes.
// For example, the key "my key" completes these words:
//
//	typed   inserted
//	my      my\ key
//	'my     'my key'
//	"my     "my key"

// Insert returns the word that bash should insert for a candidate, which must begin with l.Word.
// If isComplete is false, any quotes are left open, so that the user can go on typing. The
// appended part has no space, control character or invalid byte that is not quoted or escaped.
func (l *Line) Insert(candidate string, isComplete bool) string {
	q := l.newQuoter()
	q.writeText(strings.TrimPrefix(candidate, l.Word))
	if !isComplete {
		return string(q.word)
	}

	// Without quotes, an empty word would disappear.
	if len(q.word) == 0 {
		return "''"
	}
	q.closeQuotes()
	return string(q.word)
}

// Inserts calls Insert for each candidate.
//
// If there are several words, bash inserts only their common prefix, which must not end in the
// middle of an escape. The candidates "a b" and "a$b" become a\ b and a\$b, so bash would insert
// a\ and escape whatever the user types next. Inserts prevents that by quoting the first candidate
// differently, as a' b'. The common prefix is then just the letter a.
func (l *Line) Inserts(candidates []string, isComplete func(i int) bool) []string {
	quoted := make([]string, len(candidates))
	for i, candidate := range candidates {
		quoted[i] = l.Insert(candidate, isComplete(i))
	}

	inserted := words.Shared(quoted)
	extendsWord := len(inserted) > len(l.Raw)
	if len(quoted) > 1 && extendsWord && endsInsideEscape(inserted) {
		quoted[0] = l.insertSingleQuoted(candidates[0], words.Shared(candidates))
	}
	return quoted
}

// endsInsideEscape reports whether a word ends with a backslash that is not itself escaped.
func endsInsideEscape(word string) bool {
	backslashes := len(word) - len(strings.TrimRight(word, `\`))
	return backslashes%2 == 1
}

// insertSingleQuoted is like Insert, but puts the part of the candidate after prefix in single
// quotes.
func (l *Line) insertSingleQuoted(candidate, prefix string) string {
	q := l.newQuoter()
	q.writeText(strings.TrimPrefix(prefix, l.Word))
	q.closeQuotes()

	q.openQuotes(single)
	q.writeText(candidate[len(prefix):])
	q.closeQuotes()
	return string(q.word)
}

// A quoter builds a word for bash.
type quoter struct {
	word  []byte
	quote quoting // the kind of quotes that are open at the end of word
}

// newQuoter returns a quoter that continues the word at the cursor. If that word ends with a
// backslash that escapes nothing yet, the backslash is dropped.
func (l *Line) newQuoter() quoter {
	typed := l.Raw
	if l.endsWithBackslash {
		typed = typed[:len(typed)-1]
	}
	return quoter{word: []byte(typed), quote: l.quote}
}

// The delimiters of each kind of quotes. They are empty for unquoted.
var (
	openingQuote = [...]string{single: `'`, double: `"`, dollar: `$'`}
	closingQuote = [...]string{single: `'`, double: `"`, dollar: `'`}
)

// openQuotes opens quotes of the given kind. No other quotes may be open.
func (q *quoter) openQuotes(kind quoting) {
	q.write(openingQuote[kind])
	q.quote = kind
}

// closeQuotes closes the open quotes, if there are any.
func (q *quoter) closeQuotes() {
	q.write(closingQuote[q.quote])
	q.quote = unquoted
}

// writeText appends a text, escaped so that bash reads it literally. Each byte of invalid UTF-8
// counts as one character.
func (q *quoter) writeText(text string) {
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		isInvalid := r == utf8.RuneError && size == 1
		if isInvalid || !unicode.IsPrint(r) {
			q.writeUnprintable(text[:size])
		} else {
			q.write(escapePrintable(text[:size], q.quote))
		}
		text = text[size:]
	}
}

// writeUnprintable appends a character as hexadecimal escapes. Only $'...' has such escapes, so any
// other quotes are interrupted. In single quotes, a tab between a and b becomes:
//
//	'a'$'\x09''b'
func (q *quoter) writeUnprintable(char string) {
	if q.quote == dollar {
		q.writeHex(char)
		return
	}

	interrupted := q.quote
	q.closeQuotes()
	q.openQuotes(dollar)
	q.writeHex(char)
	q.closeQuotes()
	q.openQuotes(interrupted)
}

func (q *quoter) writeHex(char string) {
	for _, b := range []byte(char) {
		q.word = fmt.Appendf(q.word, `\x%02x`, b)
	}
}

func (q *quoter) write(s string) { q.word = append(q.word, s...) }

// escapePrintable returns the spelling of a printable character inside the given kind of quotes.
func escapePrintable(char string, quote quoting) string {
	switch quote {
	case unquoted:
		isASCII := len(char) == 1
		if isASCII && !words.IsBare(char) {
			return `\` + char
		}
	case single:
		// Single quotes have no escapes, so they are closed and opened again.
		if char == `'` {
			return `'\''`
		}
	case double:
		// An exclamation mark starts history expansion, and can be escaped only outside the quotes.
		if char == "!" {
			return `"\!"`
		}
		if strings.Contains("$`\"\\", char) {
			return `\` + char
		}
	case dollar:
		if char == `'` || char == `\` {
			return `\` + char
		}
	}
	return char
}
