package words

import "strings"

// A stray quote is a quote that follows unquoted text in the same word, other than a quoted value
// after =. It is an error, because it could either belong to the text or begin a quoted part, as it
// does in sh. The error suggests a corrected line if only one reading is likely:
//
//	typed                   suggested
//	set name O'Brien        set name "O'Brien"
//	set name 'O'Brien'      set name "O'Brien"
//	set note don't forget   set note "don't forget"
//	get user:'a b'          get 'user:a b'
//	set k a'b'c             (nothing)

// maxFixedLineBytes is the length of the longest line that the error for a stray quote repeats or
// corrects.
const maxFixedLineBytes = 1000

// A strayQuote says where a stray quote is. All fields are byte offsets in the source.
type strayQuote struct {
	lineStart int
	wordStart int
	at        int // the first quote in the word
	lineEnd   int // excludes the newline
}

// strayQuoteError returns the error for the word that begins at wordStart. s.pos must be at the
// stray quote.
func (s *splitter) strayQuoteError(wordStart int) error {
	if beginsJSON(s.src[wordStart]) {
		return s.invalidJSONError(wordStart)
	}

	q := strayQuote{wordStart: wordStart}
	q.at = wordStart + strings.IndexAny(s.src[wordStart:], `"'`)
	q.lineStart = strings.LastIndexByte(s.src[:wordStart], '\n') + 1
	q.lineEnd = indexAnyOrEnd(s.src, q.at, "\n")

	e := &SyntaxError{Offset: q.at, Reason: "a quote inside a word: put quotes around the whole word"}
	if q.lineEnd-q.lineStart > maxFixedLineBytes {
		return e
	}
	e.Line = s.src[q.lineStart:q.lineEnd]

	if opening, ok := s.findQuoteWithApostrophe(q); ok {
		e.Reason = `a word that contains ' must be in double quotes`
		if end, ok := s.findClosingSingleQuote(q); ok {
			e.Fixed = s.lineWith(q, Word{Text: s.src[opening+1 : end-1], Start: opening, End: end})
		}
		return e
	}

	if intended, ok := s.guessIntendedWord(q); ok {
		e.Fixed = s.lineWith(q, intended)
	}
	return e
}

// lineWith returns the line of q, with the source of w replaced by its text in quotes.
func (s *splitter) lineWith(q strayQuote, w Word) string {
	return s.src[q.lineStart:w.Start] + Quote(w.Text) + s.src[w.End:q.lineEnd]
}

// findQuoteWithApostrophe returns the offset of a single quote that an apostrophe seems to have
// closed too early. That quote begins either the current word, as in 'O'Brien', or an earlier word
// of the line, as in 'Anna's mum'.
func (s *splitter) findQuoteWithApostrophe(q strayQuote) (opening int, ok bool) {
	opening = q.wordStart
	for _, w := range s.words {
		hasTextAfterQuotes := s.src[w.Start] == '\'' && s.src[w.End-1] != '\''
		if w.Start >= q.lineStart && hasTextAfterQuotes {
			opening = w.Start
			break
		}
	}
	if s.pos >= q.lineEnd || s.src[opening] != '\'' {
		return 0, false
	}

	// A backslash means that the user has escaped the apostrophe as in sh: 'it'\''s'.
	return opening, !strings.Contains(s.src[opening:s.pos], `\`)
}

// findClosingSingleQuote returns the offset after the first single quote from s.pos on that is
// followed by a space or by the end of the line.
func (s *splitter) findClosingSingleQuote(q strayQuote) (end int, ok bool) {
	n := strings.Index(s.src[s.pos:q.lineEnd]+" ", "' ")
	return s.pos + n + 1, n >= 0
}

// guessIntendedWord returns the word that the user probably meant. It returns false if there is
// more than one reasonable guess.
func (s *splitter) guessIntendedWord(q strayQuote) (intended Word, ok bool) {
	// Read the word as sh would, where quotes may begin anywhere.
	sh := splitter{src: s.src[:q.lineEnd], pos: q.wordStart, shQuoting: true}
	shWord, err := sh.readWord()
	isValidInSh := err == nil

	// Users of sh do open quotes in these places, as in user:'a b' and 'it'\''s'.
	before := s.src[q.wordStart:q.at]
	isUsualPlace := before == "" || strings.ContainsAny(before[len(before)-1:], `=:/\`)
	if isValidInSh && isUsualPlace {
		return shWord, true
	}

	// Otherwise the quote belongs to the text, unless the word shows another sign of quoting.
	end := indexAnyOrEnd(s.src[:q.lineEnd], q.wordStart, " \t;\r")
	text := s.src[q.wordStart:end]
	quote := s.src[q.at : q.at+1]
	isEscapedOrPaired := strings.Contains(text, `\`) || strings.Count(text, quote) > 1
	isClosedDoubleQuote := isValidInSh && quote == `"`
	if before == "" || isEscapedOrPaired || isClosedDoubleQuote {
		return Word{}, false
	}

	rest := s.src[end:q.lineEnd]
	isLastWord := strings.Trim(rest, " \t\r") == "" || endsCommand(rest[0])
	if isLastWord {
		return Word{Text: text, Start: q.wordStart, End: end}, true
	}

	// The value of set is its last operand, so the rest of the line belongs to it.
	isValueOfSet := len(s.words) == 2 && isSet(s.words[0].Text)
	if isValueOfSet && !strings.ContainsAny(rest, ";#|>&\r") {
		return Word{Text: text + rest, Start: q.wordStart, End: q.lineEnd}, true
	}
	return Word{}, false
}

// indexAnyOrEnd returns the offset of the first of chars in src[from:], counted from the beginning
// of src, or len(src) if there is none.
func indexAnyOrEnd(src string, from int, chars string) int {
	n := strings.IndexAny(src[from:], chars)
	if n < 0 {
		return len(src)
	}
	return from + n
}
