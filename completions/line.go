package completions

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// The completion scripts hand kvsh the command line as it was typed, so kvsh has to undo the
// shell's quoting itself, without running anything. This file implements enough of the syntax of
// bash, zsh and fish for that. Each of these lines ends at the cursor:
//
//	line                 Words        Word   Raw     flags that are true
//	kvsh get 'my k       kvsh, get    my k   'my k   Known, Open()
//	ls | kvsh get a\ b   kvsh, get    a b    a\ b    Known
//	kvsh list > ou       kvsh, list   ou     ou      Known, File
//	kvsh get $1          kvsh, get    $1     $1

// A Line is the last command of a shell's line, up to the cursor, split into words.
type Line struct {
	Words []string // the words before the last, unquoted and without redirections
	Word  string   // the last word, unquoted; empty if the cursor is between words
	Raw   string   // the last word as it was typed

	File  bool // the last word is the target of a redirection
	Known bool // Word has no $ or backquote that only the shell could expand

	quote             quoting // the quotes that are open at the cursor
	endsWithBackslash bool    // Raw ends with a backslash that escapes nothing yet
}

// Open reports whether the cursor is within quotes.
func (l *Line) Open() bool { return l.quote != unquoted }

// A quoting is a kind of quotes.
type quoting uint8

const (
	unquoted quoting = iota
	single           // '
	double           // "
	dollar           // $'
)

// A splitter reads a line from left to right, and builds a Line.
type splitter struct {
	text   string
	at     int  // the offset in text of the next byte to read
	fish   bool // parse as fish does, and not as bash and zsh do
	getenv func(string) string

	line   Line
	word   []byte // the current word so far, unquoted
	start  int    // the offset of the current word in text
	inWord bool   // a word has begun, though it may be empty, as after ""
}

// Split splits text, which is a line up to the cursor, by the rules of the named shell. It expands
// ~ and simple variables such as $HOME, using getenv. Any other expansion is left as it was typed.
func Split(shell, text string, getenv func(string) string) Line {
	s := splitter{text: text, fish: shell == "fish", getenv: getenv}
	s.begin()
	for s.at < len(s.text) {
		s.next()
	}
	l := s.line
	l.Word, l.Raw = string(s.word), text[s.start:]
	return l
}

// begin resets the state for a word that starts at s.at.
func (s *splitter) begin() {
	s.word, s.start, s.inWord = nil, s.at, false
	s.line.Known, s.line.quote = true, unquoted
}

// end adds the current word, if any, to the line's Words. The target of a redirection is dropped
// instead, because it is not an argument of the command.
func (s *splitter) end() {
	if s.inWord && !s.line.File {
		s.line.Words = append(s.line.Words, string(s.word))
	}
	if s.inWord {
		s.line.File = false
	}
}

// next consumes one byte, or one escape or variable.
func (s *splitter) next() {
	c := s.text[s.at]
	if s.line.quote != unquoted {
		s.quotedByte(c)
		return
	}

	switch c {
	case ' ', '\t':
		s.end()
		s.at++
		s.begin()
		return
	case '<', '>':
		// A number directly before the operator is a file descriptor, as in 2>, and not a word.
		if _, err := strconv.Atoi(string(s.word)); s.inWord && err != nil {
			s.end()
		}
		s.at++
		s.begin()
		s.line.File = true
		return
	case '|', ';', '&', '\n', '(', ')':
		// Another command begins, and only the last command matters.
		s.at++
		s.line = Line{}
		s.begin()
		return
	case '\'':
		s.line.quote = single
		s.at++
	case '"':
		s.line.quote = double
		s.at++
	case '\\':
		s.backslash()
	case '$', '`':
		if rest := s.text[s.at:]; !s.fish && strings.HasPrefix(rest, "$'") {
			s.line.quote = dollar
			s.at += 2
		} else {
			s.expand()
		}
	case '~':
		home := s.getenv("HOME")
		if rest := s.text[s.at+1:]; !s.inWord && home != "" && (rest == "" || strings.HasPrefix(rest, "/")) {
			s.word = append(s.word, home...)
		} else {
			s.word = append(s.word, c)
		}
		s.at++
	default:
		s.word = append(s.word, c)
		s.at++
	}
	s.inWord = true
}

// quotedByte reads a byte within quotes.
func (s *splitter) quotedByte(c byte) {
	switch q := s.line.quote; {
	case c == '\'' && q != double, c == '"' && q == double:
		s.line.quote = unquoted
		s.at++
	case c == '\\' && (q != single || s.fish):
		s.backslash()
	case (c == '$' || (c == '`' && !s.fish)) && q == double:
		s.expand()
	default:
		s.word = append(s.word, c)
		s.at++
	}
}

// backslash reads a backslash and the character that it escapes.
func (s *splitter) backslash() {
	s.at++
	if s.at == len(s.text) {
		s.line.endsWithBackslash = true
		return
	}

	c := s.text[s.at]
	switch s.line.quote {
	case double:
		s.readEscapedIfIn("$\"\\`")
	case single:
		// Only fish has escapes in single quotes.
		s.readEscapedIfIn(`'\`)
	case dollar:
		if isEscape := s.readEscapeSequence(c); !isEscape {
			s.word = append(s.word, '\\', c)
			s.at++
		}
	case unquoted:
		// Only fish has escape sequences outside quotes.
		if s.fish {
			if isEscape := s.readEscapeSequence(c); isEscape {
				return
			}
		}
		s.word = append(s.word, c)
		s.at++
	}
}

// readEscapedIfIn reads the byte after a backslash if it is one of escapable. Before any other
// byte, the backslash is an ordinary character.
func (s *splitter) readEscapedIfIn(escapable string) {
	c := s.text[s.at]
	if strings.IndexByte(escapable, c) < 0 {
		s.word = append(s.word, '\\')
		return
	}
	s.word = append(s.word, c)
	s.at++
}

// After a backslash, each of escapeLetters stands for the byte at the same index of escapedBytes.
const (
	escapeLetters = `abefnrtv\'"`
	escapedBytes  = "\a\b\x1b\f\n\r\t\v\\'\""
)

// readEscapeSequence reads a sequence such as \n or \x41, and reports whether there is one. c is
// the byte after the backslash.
func (s *splitter) readEscapeSequence(c byte) bool {
	if i := strings.IndexByte(escapeLetters, c); i >= 0 {
		s.word = append(s.word, escapedBytes[i])
		s.at++
		return true
	}

	// The remaining escapes take up to this many hexadecimal digits: \x is a byte, and \u and \U
	// are characters.
	digits := map[byte]int{'x': 2, 'X': 2, 'u': 4, 'U': 8}[c]
	n := 0
	for n < digits && s.at+1+n < len(s.text) && strings.IndexByte("0123456789abcdefABCDEF", s.text[s.at+1+n]) >= 0 {
		n++
	}
	if n == 0 {
		return false
	}

	v, err := strconv.ParseUint(s.text[s.at+1:s.at+1+n], 16, 32)
	if err != nil {
		return false
	}
	if digits == 2 {
		s.word = append(s.word, byte(v))
	} else {
		s.word = utf8.AppendRune(s.word, rune(v))
	}
	s.at += 1 + n
	return true
}

// expand reads a $ or a backquote. It replaces $NAME and, except in fish, ${NAME} with the value of
// that environment variable. For anything else, including a variable that is unset or empty, it
// keeps the character and clears Known.
func (s *splitter) expand() {
	rest := s.text[s.at+1:]
	braces := strings.HasPrefix(rest, "{") && !s.fish
	if braces {
		rest = rest[1:]
	}

	// Find the length of the name. Setting bit 0x20 converts an ASCII letter to lower case.
	n := 0
	for n < len(rest) && (rest[n] == '_' || ('a' <= rest[n]|0x20 && rest[n]|0x20 <= 'z') || (n > 0 && '0' <= rest[n] && rest[n] <= '9')) {
		n++
	}

	value := s.getenv(rest[:n])
	if s.text[s.at] == '`' || n == 0 || value == "" || (braces && !strings.HasPrefix(rest[n:], "}")) {
		s.word = append(s.word, s.text[s.at])
		s.line.Known = false
		s.at++
		return
	}

	s.word = append(s.word, value...)
	s.at += 1 + n
	if braces {
		s.at += 2
	}
}
