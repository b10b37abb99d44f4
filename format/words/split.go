package words

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// This file splits a source, which is one or more lines of text, into commands and their words. For
// example, Split with ShellGrammar finds three commands here:
//
//	set 'a b' "x\ty"; set j {"n": 1} # note
//	list u:* | wc -l
//
//	Words                 other fields of the Command
//	set, a b, x<TAB>y
//	set, j, {"n": 1}      Comment is "# note"
//	list, u:*             Redirect is ToPipe, and Target is "wc -l"
//
// The characters #, | and > are special only at the start of a word. json.go reads JSON words, and
// stray_quote.go explains a quote in the wrong place. At and FileAt find the word to complete.

// A Word is one word of a command, with its quotes and escapes resolved.
type Word struct {
	Text   string
	Start  int  // byte offset in the source of its first byte, quotes included
	End    int  // byte offset after its last byte
	Quoted bool // it begins with a quote

	// InDoubleQuotes is the number of bytes at the end of Text that stood in double quotes after an
	// =. It is 3 for name="Ada".
	InDoubleQuotes int
}

// A Redirect says where the shell sends the data of a command.
type Redirect uint8

// The places where the data of a command goes.
const (
	ToOutput Redirect = iota // no redirection
	ToPipe                   // | CMD
	ToFile                   // > FILE
	AddFile                  // >> FILE
	ToSh                     // !CMD: sh runs the rest of the line, and the only word is the !
)

// A Command is the words of one command and, in the shell, the redirection after them.
type Command struct {
	Words    []Word
	Redirect Redirect
	Target   string // the text of CMD as it stands in the source, or the name of FILE
	File     Word   // FILE, with its place in the source
	Comment  string // the comment that follows the last word, with its #
}

// Texts appends the texts of the words to dst and returns it.
func (c Command) Texts(dst []string) []string {
	for _, w := range c.Words {
		dst = append(dst, w.Text)
	}
	return dst
}

// A SyntaxError describes why a source cannot be split into words.
type SyntaxError struct {
	Offset int  // byte offset in the source
	Open   bool // a quote or a JSON value is open at the end, so more text could complete it
	Reason string

	// ShellOnly is set if a script has an unquoted operator, such as | or >. It is that operator.
	ShellOnly string

	// Line is the line with the error. It is set for a bad redirection, and for a quote inside a
	// word.
	Line string

	// Hint, if not empty, says what to type instead.
	Hint string
}

func (e *SyntaxError) Error() string { return e.Reason }

// A Grammar selects the syntax that Split accepts. The shell grammar adds pipes and redirections,
// which are errors in a script unless they are quoted. It also adds !CMD, which a script reads as
// ordinary words.
type Grammar bool

// The grammars of scripts and of the interactive shell.
const (
	ScriptGrammar Grammar = false
	ShellGrammar  Grammar = true
)

// Split splits a source into its commands, and appends them to dst. It leaves out empty commands.
// The words normally share the memory of src. The only error is a *SyntaxError.
func Split(dst []Command, src string, grammar Grammar) ([]Command, error) {
	s := splitter{src: src, grammar: grammar, commands: dst}
	if err := s.run(); err != nil {
		return dst, err
	}
	return s.commands, nil
}

// A splitter reads a source from left to right. Its read methods begin at pos, and advance pos past
// the text that they have read.
type splitter struct {
	src               string
	pos               int
	grammar           Grammar
	commands          []Command // the finished commands
	words             []Word    // the words of the current command
	rejectedJSONBytes int       // bytes that were scanned as JSON and turned out not to be
	script            *Script   // supplies further lines, or nil
	escapeErr         error     // see deferEscapeError
}

// runScript is like run, but also returns the error that deferEscapeError has put aside. An
// unclosed quote takes precedence, because it explains why the rest of the script is skipped.
func (s *splitter) runScript() error {
	err := s.run()
	if syntax, ok := errors.AsType[*SyntaxError](err); ok && syntax.Open {
		return err
	}
	return cmp.Or(s.escapeErr, err)
}

// run splits the rest of the source into s.commands, and stops at the first error.
func (s *splitter) run() error {
	if s.words == nil {
		s.words = make([]Word, 0, 4) // enough for most commands, in one allocation
	}
	for s.pos < len(s.src) {
		switch c := s.src[s.pos]; {
		case isSpace(c):
			s.pos++
		case endsCommand(c):
			s.endCommand(ToOutput, "")
			s.pos++
		case c == '#':
			s.readComment()
		case c == '|' || c == '>':
			if err := s.readRedirect(); err != nil {
				return s.withLine(err)
			}
		case c == '!' && len(s.words) == 0 && s.grammar == ShellGrammar:
			at := s.pos
			s.skipLine()
			s.words = append(s.words, Word{Text: "!", Start: at, End: at + 1})
			s.endCommand(ToSh, strings.TrimSpace(s.src[at+1:s.pos]))
		default:
			w, err := s.readWord()
			if err != nil {
				return err
			}
			if w.Text == "&" && !w.Quoted && s.grammar == ScriptGrammar {
				return shellOnlyError(w.Start, w.Text)
			}
			s.words = append(s.words, w)
		}
	}
	s.endCommand(ToOutput, "")
	return nil
}

// withLine gives a syntax error its Line.
func (s *splitter) withLine(err error) error {
	if e, ok := errors.AsType[*SyntaxError](err); ok {
		e.Line, _, _ = strings.Cut(s.src[strings.LastIndexByte(s.src[:e.Offset], '\n')+1:], "\n")
	}
	return err
}

// endCommand adds the current command to the result, unless it has no words.
func (s *splitter) endCommand(r Redirect, target string) {
	if len(s.words) == 0 {
		return
	}
	// The commands share one array of words. Limit the capacity, so that an append to one command's
	// Words cannot overwrite the next command's.
	s.commands = append(s.commands, Command{Words: s.words[:len(s.words):len(s.words)], Redirect: r, Target: target})
	s.words = s.words[len(s.words):]
}

// readComment reads the rest of the line, which ends the current command.
func (s *splitter) readComment() {
	at := s.pos
	s.skipLine()
	if len(s.words) > 0 {
		s.endCommand(ToOutput, "")
		s.commands[len(s.commands)-1].Comment = strings.TrimSpace(s.src[at:s.pos])
	}
}

func (s *splitter) skipLine() {
	n := strings.IndexAny(s.src[s.pos:], "\r\n")
	if n < 0 {
		s.pos = len(s.src)
		return
	}
	s.pos += n
}

func (s *splitter) skipSpaces() {
	for s.pos < len(s.src) && isSpace(s.src[s.pos]) {
		s.pos++
	}
}

// atEndOfCommand reports whether the source ends at pos, or a separator or a comment follows.
func (s *splitter) atEndOfCommand() bool {
	return s.pos == len(s.src) || endsCommand(s.src[s.pos]) || s.src[s.pos] == '#'
}

// readRedirect reads | CMD up to the end of the line, or > FILE up to the end of the command.
func (s *splitter) readRedirect() error {
	at := s.pos
	if s.grammar == ScriptGrammar {
		mark := s.src[at : at+1]
		if strings.HasPrefix(s.src[at:], ">>") {
			mark = ">>"
		}
		return shellOnlyError(at, mark)
	}
	if len(s.words) == 0 {
		return &SyntaxError{Offset: at, Reason: fmt.Sprintf("no command before %q", s.src[at:at+1])}
	}

	if s.src[at] == '|' {
		s.skipLine()
		target := strings.TrimSpace(s.src[at+1 : s.pos])
		if target == "" {
			return &SyntaxError{Offset: at, Reason: `no program after "|"`}
		}
		s.endCommand(ToPipe, target)
		return nil
	}

	kind := ToFile
	s.pos++
	if s.pos < len(s.src) && s.src[s.pos] == '>' {
		kind = AddFile
		s.pos++
	}

	s.skipSpaces()
	if s.atEndOfCommand() {
		return &SyntaxError{Offset: at, Reason: `no file after ">"`}
	}
	w, err := s.readWord()
	if err != nil {
		return err
	}
	s.skipSpaces()
	if !s.atEndOfCommand() {
		e := &SyntaxError{Offset: s.pos, Reason: "unexpected word after the file name"}
		if strings.HasPrefix(s.src[at:], ">=") {
			e.Hint = "a comparison needs quotes, as in -w 'age >= 30'"
		}
		return e
	}

	s.endCommand(kind, w.Text)
	s.commands[len(s.commands)-1].File = w
	return nil
}

// shellOnlyError returns the error for syntax of the interactive shell in a script.
func shellOnlyError(at int, word string) error {
	return &SyntaxError{Offset: at, ShellOnly: word, Reason: fmt.Sprintf("%q works only in the shell", word)}
}

// readWord reads one word, which consists of adjacent parts: any number of quoted parts, followed
// by optional bare text and a quoted value (see readQuotedValue). JSON at the beginning of a word
// is one part, and keeps its quotes and spaces. Nearly every word is a single part without escapes,
// and then its Text is a substring of the source.
func (s *splitter) readWord() (Word, error) {
	w := Word{Start: s.pos}
	var joined []byte // the parts so far, once there is more than one
	text, parts := "", 0
	isBare := false // the previous part was not quoted
	for s.pos < len(s.src) {
		c := s.src[s.pos]
		if endsWord(c) {
			break
		}

		var part string
		var err error
		switch {
		case isQuote(c) && isBare:
			part, err = s.readQuotedValue(w.Start)
			if c == '"' {
				w.InDoubleQuotes = len(part)
			}
		case c == '\'':
			part, err = s.readSingleQuoted()
			w.Quoted = true
		case c == '"':
			part, err = s.readDoubleQuoted()
			w.Quoted = true
		case parts == 0 && beginsJSON(c):
			part, err = s.readJSON()
			isBare = true
		default:
			part = s.readBare()
			isBare = true
		}
		if err != nil {
			return Word{}, err
		}

		parts++
		switch parts {
		case 1:
			text = part
		case 2:
			joined = append(append(joined, text...), part...)
		default:
			joined = append(joined, part...)
		}
	}

	w.Text, w.End = text, s.pos
	if parts > 1 {
		w.Text = string(joined)
	}
	return w, nil
}

// readQuotedValue reads a quoted part that follows bare text. It must come right after = and end
// the word, as in note='a b'. Anywhere else the quotes may belong to the text, as in O'Brien or
// x="1"&y="2", so they are an error.
func (s *splitter) readQuotedValue(wordStart int) (string, error) {
	open := s.pos
	if s.src[open-1] != '=' || beginsJSON(s.src[wordStart]) {
		return "", s.strayQuoteError(wordStart)
	}

	read := s.readDoubleQuoted
	if s.src[open] == '\'' {
		read = s.readSingleQuoted
	}
	part, err := read()
	if err == nil && s.pos < len(s.src) && !endsWord(s.src[s.pos]) {
		s.pos = open
		return "", s.strayQuoteError(wordStart)
	}
	return part, err
}

// readBare reads unquoted text up to the end of the word or the next quote.
func (s *splitter) readBare() string {
	start := s.pos
	for s.pos < len(s.src) && !endsWord(s.src[s.pos]) && !isQuote(s.src[s.pos]) {
		s.pos++
	}
	return s.src[start:s.pos]
}

// readNextLine adds the next line of the script to the source. It reports whether there is one.
func (s *splitter) readNextLine() bool {
	if s.script == nil || !s.script.readLine() {
		return false
	}
	s.src = s.script.text.String()
	return true
}

// readSingleQuoted reads a part in single quotes, which has no escapes, and returns its content. In
// a script, it reads further lines until the quote is closed.
func (s *splitter) readSingleQuoted() (string, error) {
	open := s.pos
	for s.pos++; ; {
		if n := strings.IndexByte(s.src[s.pos:], '\''); n >= 0 {
			s.pos += n + 1
			return s.src[open+1 : s.pos-1], nil
		}
		s.pos = len(s.src)
		if !s.readNextLine() {
			return "", &SyntaxError{Offset: open, Open: true, Reason: "quote ' is not closed"}
		}
	}
}

// readDoubleQuoted is like readSingleQuoted, but for double quotes, and resolves escapes.
func (s *splitter) readDoubleQuoted() (string, error) {
	open := s.pos
	s.pos++
	var resolved []byte // the content up to the offset from; nil until the first escape
	for from := s.pos; ; {
		n := strings.IndexAny(s.src[s.pos:], `"\`)
		if n < 0 {
			n = len(s.src) - s.pos
		}
		s.pos += n
		switch {
		case len(s.src)-s.pos < 2 && !strings.HasPrefix(s.src[s.pos:], `"`): // nothing is left, or half an escape
			if !s.readNextLine() {
				return "", &SyntaxError{Offset: open, Open: true, Reason: `quote " is not closed`}
			}
		case s.src[s.pos] == '"':
			s.pos++
			if resolved == nil {
				return s.src[from : s.pos-1], nil
			}
			return string(append(resolved, s.src[from:s.pos-1]...)), nil
		default:
			var err error
			resolved = append(resolved, s.src[from:s.pos]...)
			resolved, err = s.readEscape(resolved)
			if err != nil && !s.deferEscapeError(err) {
				return "", err
			}
			from = s.pos
		}
	}
}

// deferEscapeError puts the error of a bad escape aside if its quote seems to continue on the next
// line of a script, and reports whether reading should go on. The rest of the value must still be
// consumed. Otherwise a caller that continues after errors (--keep-going) would run the value's
// lines as commands.
func (s *splitter) deferEscapeError(err error) bool {
	if s.script == nil {
		return false
	}
	// Guess that this quote stays open if the rest of the line has an even number of quotes.
	// Escaped quotes count too, because "C:\dir\" is meant to end on its line.
	if s.escapeErr == nil && strings.Count(s.src[s.pos:], `"`)%2 == 0 {
		s.escapeErr = err
	}
	return s.escapeErr != nil
}

// controlEscapes has the control characters for the escapes \n, \t, \r, \b and \f.
var controlEscapes = [...]byte{'n': '\n', 't': '\t', 'r': '\r', 'b': '\b', 'f': '\f'}

// readEscape reads one escape sequence, which begins at pos, and appends the bytes that it means.
func (s *splitter) readEscape(b []byte) ([]byte, error) {
	at := s.pos
	s.pos += 2
	switch c := s.src[at+1]; c {
	case 'n', 't', 'r', 'b', 'f':
		return append(b, controlEscapes[c]), nil
	case '0':
		return append(b, 0), nil
	case '\\', '"', '/':
		return append(b, c), nil
	case 'x':
		n, ok := hexNumber(s.src[at+2 : min(at+4, len(s.src))])
		if !ok || at+4 > len(s.src) {
			return nil, &SyntaxError{Offset: at, Reason: `\x needs two hexadecimal digits`}
		}
		s.pos = at + 4
		return append(b, byte(n)), nil
	case 'u':
		return s.readUnicodeEscape(b, at)
	}
	_, size := utf8.DecodeRuneInString(s.src[at+1:])
	return nil, &SyntaxError{Offset: at, Reason: fmt.Sprintf(`unknown escape %q in "…"`, s.src[at:at+1+size])}
}

// readUnicodeEscape reads the escape at the offset at, and appends its character to b. The escape
// is either \u{H…} with one to six hexadecimal digits, or \uHHHH as in JSON, where a character
// above U+FFFF is written as a surrogate pair.
func (s *splitter) readUnicodeEscape(b []byte, at int) ([]byte, error) {
	bad := &SyntaxError{Offset: at, Reason: `\u needs a code point, as in \u00eb or \u{1F600}`}
	i := at + 2
	if i == len(s.src) || s.src[i] != '{' {
		r, size := s.utf16Unit(at), 6
		if utf16.IsSurrogate(r) {
			r, size = utf16.DecodeRune(r, s.utf16Unit(at+6)), 12
		}
		if r < 0 || (size == 12 && r == utf8.RuneError) {
			return nil, bad
		}
		s.pos = at + size
		return utf8.AppendRune(b, r), nil
	}

	digits, _, closed := strings.Cut(s.src[i+1:min(i+8, len(s.src))], "}")
	r, ok := hexNumber(digits)
	if !ok || !closed || !utf8.ValidRune(r) {
		return nil, bad
	}
	s.pos = i + 1 + len(digits) + 1
	return utf8.AppendRune(b, r), nil
}

// utf16Unit returns the value of the \uHHHH at an offset, or -1 if there is none.
func (s *splitter) utf16Unit(at int) rune {
	if at+6 > len(s.src) || s.src[at:at+2] != `\u` {
		return -1
	}
	if n, ok := hexNumber(s.src[at+2 : at+6]); ok {
		return n
	}
	return -1
}

// hexNumber returns the value of up to six hexadecimal digits.
func hexNumber(digits string) (n rune, ok bool) {
	number, err := strconv.ParseUint(digits, 16, 32)
	return rune(number), err == nil
}

func isQuote(c byte) bool { return c == '\'' || c == '"' }

func isSpace(c byte) bool { return c == ' ' || c == '\t' }

func endsCommand(c byte) bool { return c == '\n' || c == '\r' || c == ';' }

func endsWord(c byte) bool { return isSpace(c) || endsCommand(c) }

// splitUnfinished splits a line that is still being typed. If a quote is open, it appends the
// closing quote first. If a JSON value is open, it appends the opening bracket, which may turn the
// value into a bare word. closed is the text that was split.
func splitUnfinished(src string) (closed string, commands []Command, err error) {
	closed = src
	commands, err = Split(nil, closed, ShellGrammar)
	syntax, ok := errors.AsType[*SyntaxError](err)
	if ok && syntax.Open {
		closed += src[syntax.Offset : syntax.Offset+1]
		commands, err = Split(nil, closed, ShellGrammar)
	}
	return closed, commands, err
}

// FileAt is like At, for a source that ends in the file after > or >>.
func FileAt(src string) (file string, start int, ok bool) {
	closed, commands, err := splitUnfinished(src)
	if err != nil && strings.HasSuffix(strings.TrimRight(src, " \t"), ">") {
		closed, commands, err = splitUnfinished(src + `""`) // The name of the file is still empty.
	}
	if err != nil || len(commands) == 0 {
		return "", 0, false
	}
	last := commands[len(commands)-1].File
	return last.Text, last.Start, last.End == len(closed)
}

// At returns the word to complete at the end of src, its byte offset, and the words before it in
// the same command. The word may have an open quote, and is empty if src ends between words. ok is
// false if src has a syntax error, or does not end in the words of a command but, for example, in a
// comment or a redirection.
func At(src string) (before []string, word string, start int, ok bool) {
	closed, commands, err := splitUnfinished(src)
	if err != nil {
		return nil, "", 0, false
	}
	if len(commands) == 0 {
		return nil, "", len(src), !strings.Contains(src, "#")
	}
	last := commands[len(commands)-1]
	if last.Redirect != ToOutput {
		return nil, "", 0, false
	}

	n := len(last.Words) - 1
	if w := last.Words[n]; w.End == len(closed) {
		last.Words = last.Words[:n]
		if closed != src && !isQuote(closed[len(closed)-1]) {
			// The word begins like JSON, as the key {user}:1 does. Leave out the added bracket.
			w.Text = src[w.Start:]
		}
		return last.Texts(nil), w.Text, w.Start, true
	}

	// src goes on after its last word, with blanks, a comment or a separator.
	gap := closed[last.Words[n].End:]
	if strings.Contains(gap, "#") {
		return nil, "", 0, false
	}
	if strings.ContainsAny(gap, ";\r\n") {
		return nil, "", len(src), true
	}
	return last.Texts(nil), "", len(src), true
}
