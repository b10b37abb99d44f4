package words

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
)

// A JSON object or array at the beginning of a word needs no quotes around it. The splitter takes
// it as it is, with its spaces and quotes. Other words may begin with a bracket too:
//
//	{"a": [1, 2]}   valid JSON: one word
//	{"a": [1,       incomplete JSON: the prompt asks for another line
//	[a-z]*          not JSON, and has no quotes: an ordinary word
//	{a: "x"}        not JSON, but has quotes: an error, because JSON was probably meant

// beginsJSON reports whether c can begin a JSON object or array.
func beginsJSON(c byte) bool { return c == '{' || c == '[' }

// readJSON reads a word that begins with a bracket, as in the table above.
func (s *splitter) readJSON() (string, error) {
	start := s.pos
	length, err := s.jsonLength()
	switch {
	case err == nil:
		s.pos += length
		return s.src[start:s.pos], nil
	case errors.Is(err, io.ErrUnexpectedEOF) && s.grammar == ShellGrammar:
		return "", &SyntaxError{Offset: start, Open: true, Reason: "incomplete JSON"}
	case hasQuoteInBrackets(s.src[start:]):
		return "", s.invalidJSONError(start)
	}
	return s.readBare(), nil
}

// maxRejectedJSONBytes limits how many bytes a splitter scans as JSON in vain. After that, it takes
// no word as JSON. Without a limit, a long line of brackets would take quadratic time, because each
// of them would start a scan to the end of the line.
const maxRejectedJSONBytes = 1 << 20

// jsonLength returns the length in bytes of the JSON value at s.pos, and does not advance. In a
// script, it reads further lines if the value continues in them. The error is io.ErrUnexpectedEOF
// if more text could complete the value.
func (s *splitter) jsonLength() (int, error) {
	if s.rejectedJSONBytes > maxRejectedJSONBytes {
		return 0, errors.New("no JSON")
	}

	decoder := json.NewDecoder(&restReader{splitter: s, offset: s.pos})
	var value json.RawMessage
	err := decoder.Decode(&value)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		s.rejectedJSONBytes += int(syntax.Offset)
	}
	return int(decoder.InputOffset()), err
}

// maxBracketSearch is how far hasQuoteInBrackets looks for the closing bracket, in bytes.
const maxBracketSearch = 1000

// hasQuoteInBrackets reports whether there is a quote between the bracket at the beginning of text
// and its closing bracket. It returns false if the bracket is not closed in the same line.
func hasQuoteInBrackets(text string) bool {
	line, _, _ := strings.Cut(text[:min(len(text), maxBracketSearch)], "\n")
	depth, hasQuote := 0, false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case isQuote(c):
			// Skip to the closing quote, because brackets in a string do not count.
			length := strings.IndexByte(line[i+1:], c)
			if length < 0 {
				return false
			}
			i += 1 + length
			hasQuote = true
		case beginsJSON(c):
			depth++
		case c == '}' || c == ']':
			depth--
			if depth == 0 {
				return hasQuote
			}
		}
	}
	return false
}

// invalidJSONError returns the error for the word at offset start, which begins with a bracket and
// contains quotes, but is not valid JSON. The error suggests no corrected line, because putting
// quotes around the word would store the invalid JSON.
func (s *splitter) invalidJSONError(start int) error {
	e := &SyntaxError{
		Offset: start,
		Reason: "invalid JSON",
		Hint:   "correct it, or if it is not meant to be JSON, put the word in quotes",
	}

	// Decode the word again, to find out what is wrong with it and where.
	s.pos = start
	length, err := s.jsonLength()
	syntax, isSyntaxError := errors.AsType[*json.SyntaxError](err)
	switch {
	case err == nil:
		e.Offset = start + length
		e.Reason = "invalid JSON: unexpected text after the value"
	case isSyntaxError:
		// The offset of the decoder is after the wrong byte.
		e.Offset = start + int(syntax.Offset) - 1
		e.Reason = "invalid JSON: " + JSONProblem(syntax)
	case errors.Is(err, io.ErrUnexpectedEOF):
		e.Reason = "invalid JSON: a bracket or quote is not closed"
	}
	return e
}

// JSONProblem returns the text of a syntax error of encoding/json, but does not quote an invalid
// escape, which may be several characters of a secret.
func JSONProblem(err error) string {
	if strings.HasPrefix(err.Error(), "invalid escape sequence") {
		return "invalid escape sequence in string"
	}
	return err.Error()
}
