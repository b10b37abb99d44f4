package settings

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"unicode"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// This file reads .env files. Quotes and comments follow the rules of sh, but nothing is expanded
// or executed. Such files are also written for dotenv libraries, which have looser rules. So each
// value has two readings (envSetting): as a shell word after quote removal, and as literal text up
// to a comment. isLiteral chooses between them:
//
//	line                       value         reading
//	export PORT=8080 # web     8080          shell word
//	HOST="a \"b\" c"           a "b" c       shell word
//	NAME='it'\''s'             it's          shell word
//	TITLE=two words            two words     literal, because it is not one word
//	DIR=C:\temp                C:\temp       literal, because sh would mangle the path
//	DATA={"a":1}               {"a":1}       literal, because sh would mangle the JSON
//
// sh and dotenv disagree about \n inside double quotes, so the user must choose its meaning with
// --quotes. The import also reports how many settings sh would read differently, and warns of
// settings that have lost characters which dotenv would keep.
//
// The output of bash's export -p is in this format too, with declare -x in place of export. Only
// lines that begin with one of those commands have $'…' decoded, because elsewhere it may be part
// of a password.
//
// The library godotenv expands variables, so it would read the password pa$SWORD1 as pa.

// An envReader imports a .env file, and counts the settings that the user should be told about.
type envReader struct {
	*codec.Job
	variables          int64 // values with a $ that sh would expand
	differsFromSh      int64 // settings that sh would read differently for another reason
	firstDifferingLine int64 // the line number of the first such setting

	commented          int64 // unquoted values cut at a #, which is wrong if the file is the output of env
	firstCommentedLine int64
	unset              int64 // variables that bash lists although they have no value

	stripped int64    // settings that have lost quotes or backslashes which dotenv would keep
	examples []string // the names of the first few of those settings

	// literalUntil keeps parsing linear when final backslashes join many lines into one word:
	//
	//	A=1\
	//	B=2\
	//	C=3 x
	//
	// A is literal, because its word runs into the space in the third line. literalUntil is then
	// the file offset of that space. An unquoted value on a line that ends before it, such as B,
	// would run into the same space, and is taken literally without being parsed.
	literalUntil int64
}

// maxExamples is how many settings a warning names.
const maxExamples = 10

// bareExport matches a line such as "export NAME", which assigns no value.
var bareExport = codec.LazyRegexp(`^export([ \t]+[A-Za-z_]\w*)+([ \t]+#.*)?$`)

// declareCommand matches what bash prints before an exported variable, which may have other attributes too.
var declareCommand = codec.LazyRegexp(`^declare -[A-Za-z]*x[a-z]* `)

// isUnsetVariable reports whether a line is like "declare -x OLDPWD".
func isUnsetVariable(line []byte) bool {
	return declareCommand().Match(line) && !bytes.ContainsAny(line, "=,;|\t")
}

// cutExport removes export or declare -x from the start of text, and white space from both ends.
func cutExport(text []byte) (rest []byte, found bool) {
	text = bytes.TrimSpace(text)
	rest = bytes.TrimPrefix(text, []byte("export "))
	if bytes.HasPrefix(text, []byte("declare ")) {
		rest = text[len(declareCommand().Find(text)):]
	}
	return bytes.TrimSpace(rest), len(rest) < len(text)
}

// cutSetting parses a NAME=VALUE line and returns the name and the offset of the value. The name is nil if the line is
// not a setting.
func cutSetting(line []byte) (name []byte, value int) {
	name, rest, found := bytes.Cut(line, []byte{'='})
	value = len(line) - len(bytes.TrimLeft(rest, " \t"))
	name, _ = cutExport(name)

	// A name consists of letters, digits and "_.-". Of these, the digits, "." and "-" sort at or
	// below '9', and must not come first.
	isOther := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_.-", r)
	}
	if !found || len(name) == 0 || name[0] <= '9' || bytes.ContainsFunc(name, isOther) {
		return nil, 0
	}
	return name, value
}

// ReadEnv reads a .env file.
func ReadEnv(j *codec.Job) error { return (&envReader{Job: j}).read() }

func (m *envReader) read() error {
	for {
		line, ended, err := m.In.NextLine()
		switch {
		case err != nil:
			return err
		case len(line) == 0 && !ended:
			// The file has ended.
			m.Report.AssumeCounted(m.variables, "value", "with a $ not expanded")
			m.Report.AssumeCounted(m.commented, "value", fmt.Sprintf("ended by a # comment (first in line %d)", m.firstCommentedLine))
			m.Report.AssumeCounted(m.unset, "unset variable", "ignored")
			m.Report.GuessCounted(m.differsFromSh, "setting", fmt.Sprintf("taken literally, unlike sh (first in line %d)", m.firstDifferingLine))
			m.warnOfStripped()
			return nil
		}

		n := len(line)
		text := bytes.TrimSpace(line)
		if len(text) > 0 && text[0] != '#' {
			n, err = m.importSetting(line)
			if err != nil {
				return err
			}
		}
		m.In.Consume(min(n+1, len(m.In.Window())))
	}
}

// importSetting imports the setting at the start of the window, the buffered part of the input.
// line is its first line, but quotes or backslashes may continue it. n is the offset in the window
// of the end of its last line.
func (m *envReader) importSetting(line []byte) (n int, err error) {
	key, start := cutSetting(line)
	if key == nil && bareExport().Match(bytes.TrimSpace(line)) {
		m.Report.Skipped["export lines without a value"]++
		return len(line), nil
	}
	if key == nil && isUnsetVariable(line) {
		m.unset++
		return len(line), nil
	}
	if key == nil {
		if m.Opt.RefusesText(line) {
			return 0, m.In.EncodingError()
		}
		return 0, SuggestINI(m.In.Window(), m.In.ErrorAt(0, "want NAME=VALUE"))
	}

	s := newEnvSetting(line, key, start)
	if !s.isQuoted && m.In.Offset+int64(len(line)) < m.literalUntil {
		// Parsing the joined lines again for each of them would take quadratic time.
		s.word.fault = "the word continues into a literal value"
	} else if err := m.readWord(&s); err != nil {
		return 0, err
	}

	if m.isLiteral(&s) {
		// An exported line has $'…' decoded and the next lines may not, so its parse does not
		// predict theirs.
		if !s.isExported {
			m.literalUntil = max(m.literalUntil, m.In.Offset+int64(s.start+s.word.literalAt))
		}
		if m.Opt.RefusesText(s.plain) {
			return 0, m.In.EncodingError()
		}
		m.countLiteral(&s)
		return len(line), m.Out.Emit(0, codec.Record{Key: s.key, Value: s.plain})
	}

	value, err := m.unquotedValue(&s)
	if err != nil {
		return 0, err
	}
	// A comment may be in any encoding, and so may the bytes that $'…' spells with escapes.
	if m.Opt.RefusesText(value) && m.Opt.RefusesText(m.In.Window()[:s.end]) {
		return 0, m.In.EncodingError()
	}
	m.countUnquoted(&s, value)
	return s.end, m.Out.Emit(0, codec.Record{Key: s.key, Value: value})
}

// An envSetting is a NAME=VALUE setting with both readings of its value. It owns its bytes, because the window may move.
type envSetting struct {
	key   []byte
	plain []byte    // the value taken literally, up to a comment or the end of the first line
	word  shellWord // the value after quote removal

	start, end   int  // the offsets in the window of the value, and of the end of the word's last line
	isQuoted     bool // the value begins with a quote
	isAssignment bool // sh would not treat the line as a command
	isExported   bool // the line begins with export or declare -x
	isPlainCut   bool // plain ends at a comment
}

// newEnvSetting returns what the first line says about a setting whose value begins at offset start.
func newEnvSetting(line, key []byte, start int) envSetting {
	// A # begins a comment only after white space.
	plain := line[start:]
	for i := start; i < len(line); i++ {
		if line[i] == '#' && (line[i-1] == ' ' || line[i-1] == '\t') {
			plain = line[start:i]
			break
		}
	}

	s := envSetting{key: bytes.Clone(key), plain: bytes.Clone(bytes.TrimSpace(plain)), start: start, end: len(line)}
	s.isQuoted = start < len(line) && (line[start] == '"' || line[start] == '\'')
	s.isPlainCut = start+len(plain) < len(line)
	_, s.isExported = cutExport(line)

	// sh takes a line such as a.b=1 or A = 1 for a command.
	isShellName := !bytes.ContainsAny(key, ".-")
	hasSpacedEquals := len(s.plain) > 0 && !bytes.HasSuffix(line[:start], []byte(string(key)+"="))
	s.isAssignment = isShellName && !hasSpacedEquals
	return s
}

// readWord sets s.word and s.end. It reads more input if a quote or a backslash continues the word beyond the window.
func (m *envReader) readWord(s *envSetting) error {
	mayContinue := s.isQuoted || bytes.ContainsAny(s.plain, `"'\`)
	if !mayContinue {
		s.word = splitWord(s.plain, s.isExported)
		s.word.hasComment = s.isPlainCut
		return nil
	}

	for {
		s.word = splitWord(m.In.Window()[s.start:], s.isExported)
		s.end = s.start + s.word.end
		isComplete := s.end < len(m.In.Window()) || m.In.EOF
		// A value such as it's will be taken literally, so there is no need to search for a closing quote.
		hasStrayQuote := !s.isQuoted && s.word.hasQuotedLines
		if isComplete || hasStrayQuote {
			return nil
		}
		if err := m.In.Fill(); err != nil {
			return err
		}
	}
}

// isLiteral reports whether a value is taken as it stands (s.plain), without quote removal.
func (m *envReader) isLiteral(s *envSetting) bool {
	switch {
	case s.isQuoted:
		return false
	case s.word.fault != "", s.word.hasQuotedLines: // it is not one word on one line
		return true
	case m.Opt.Quotes == "none": // the user has asked for the rules of sh
		return false
	}
	// Quote removal would mangle a Windows path or JSON.
	return s.word.escapesLetter || json.Valid(s.plain)
}

// unquotedValue returns the value after quote removal. If sh and dotenv disagree about it, the user
// must have chosen: --quotes none selects sh, and any other --quotes selects dotenv.
func (m *envReader) unquotedValue(s *envSetting) ([]byte, error) {
	w := &s.word
	switch {
	case w.fault != "":
		return nil, m.In.ErrorAt(s.start+w.faultAt, w.fault)
	case m.Opt.Quotes == "none", bytes.Equal(w.shell, w.dotenv):
		return w.shell, nil
	case m.Opt.Quotes != "":
		return w.dotenv, nil
	}
	return nil, m.In.ErrorAt(s.start+1, w.escape+" in this value is ambiguous",
		codec.Suggestion{Text: "if " + w.escape + " is " + w.meaning + ", as dotenv libraries read it", Flags: []string{"--quotes", "backslash"}},
		codec.Suggestion{Text: "if it is a backslash and a letter, as sh reads it", Flags: []string{"--quotes", "none"}})
}

// countLiteral records how sh would differ on a value that was taken literally.
func (m *envReader) countLiteral(s *envSetting) {
	if bytes.IndexByte(s.plain, '$') >= 0 {
		m.variables++
	}
	if s.isPlainCut {
		m.countComment()
	}
	isSameWord := s.word.fault == "" && bytes.Equal(s.plain, s.word.shell)
	if !isSameWord || !s.shAssignsWord() {
		m.countDifferenceFromSh()
	}
}

// countUnquoted records how sh and dotenv would differ on a value that went through quote removal.
func (m *envReader) countUnquoted(s *envSetting, value []byte) {
	if s.word.hasVariable {
		m.variables++
	}
	isQuoted := s.isQuoted || s.word.isDollarQuoted
	if s.word.hasComment && !isQuoted {
		m.countComment()
	}

	// dotenv removes only the quotes around a whole value, so it would keep any other quotes, and
	// any backslashes outside quotes.
	if s.word.hasInnerQuotes || (!isQuoted && !bytes.Equal(value, s.plain)) {
		m.stripped++
		if len(m.examples) < maxExamples {
			m.examples = append(m.examples, string(s.key))
		}
	}
	if !s.shAssignsWord() {
		m.countDifferenceFromSh()
	}
}

// shAssignsWord reports whether sh would assign s.word as it is. Variables are ignored, because they have their own count.
func (s *envSetting) shAssignsWord() bool { return s.isAssignment && !s.word.isExpanded }

func (m *envReader) countComment() {
	m.commented++
	m.firstCommentedLine = cmp.Or(m.firstCommentedLine, m.In.LineNumber())
}

func (m *envReader) countDifferenceFromSh() {
	m.differsFromSh++
	m.firstDifferingLine = cmp.Or(m.firstDifferingLine, m.In.LineNumber())
}

// warnOfStripped warns of the settings that have lost quotes or backslashes which dotenv would
// keep. It never shows a value, which may be a password.
func (m *envReader) warnOfStripped() {
	if m.stripped == 0 {
		return
	}
	names := strings.Join(m.examples, ", ")
	if more := m.stripped - int64(len(m.examples)); more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	m.Report.Warn(codec.Warning{Text: "quotes or backslashes were removed from the value of " + names + ", as in sh; dotenv libraries keep them"})
}

// A shellWord is the value of an assignment after quote removal.
type shellWord struct {
	shell  []byte // as sh reads it
	dotenv []byte // the same, but with \n, \r and \t in double quotes as control characters
	end    int    // the offset of the end of the word's last line, before the line feed

	escape, meaning string // for the error: the last \n, \r or \t in double quotes, and its meaning, such as "a tab"

	fault   string // why the text is not a single word, or ""
	faultAt int    // the offset for that error

	// literalAt is the offset of the last text that makes an unquoted word literal, or 0. It is the
	// source of envReader.literalUntil.
	literalAt        int
	joinsQuotedLines bool // a backslash continues a line inside quotes

	hasVariable    bool // sh would expand a $
	isExpanded     bool // sh would expand a ~, or run a command in backquotes
	hasQuotedLines bool // quotes span several lines
	hasInnerQuotes bool // the word has quotes where a program that writes for sh would not put them, as in 'a'b'c' or 'a''b'
	escapesLetter  bool // an unquoted backslash precedes a letter, digit or dot, as in a Windows path
	isDollarQuoted bool // the word begins with $'…', which was decoded
	hasComment     bool // a comment follows the word
}

// continuesWord reports whether rest, the text after a closing quote, goes on with plain text or
// with the same quote. A backslash or the other kind of quote does not count, because programs use
// those to write a quote inside a quoted value.
func continuesWord(rest []byte, quote byte) bool {
	return len(rest) > 0 && (rest[0] == quote || strings.IndexByte(" \t\r\n\\\"'", rest[0]) < 0)
}

// splitWord parses the shell word at the start of text, and any comment after it. The word ends at
// unquoted white space or a shell operator. Offsets in the result are relative to text.
// decodesDollarQuotes enables bash's $'…'.
func splitWord(text []byte, decodesDollarQuotes bool) (w shellWord) {
	var quote byte // the open quote, or 0
	i := 0
	for ; i < len(text) && (quote != 0 || strings.IndexByte(" \t\r\n;&|<>()", text[i]) < 0); i++ {
		if decodesDollarQuotes && quote == 0 {
			if decoded, n := decodeDollarQuotes(text[i:]); n > 0 {
				w.add(decoded...)
				w.isDollarQuoted = w.isDollarQuoted || i == 0
				i += n - 1
				continue
			}
		}

		switch c := text[i]; {
		case quote != 0 && c == quote:
			quote = 0
			w.hasInnerQuotes = w.hasInnerQuotes || continuesWord(text[i+1:], c)
		case quote == 0 && (c == '"' || c == '\''):
			quote, w.faultAt = c, i // an unclosed quote is reported here
		case startsEscape(text[i:], quote):
			i++
			w.addEscaped(text, i, quote)
		default:
			w.addPlain(text, i, quote)
		}
	}

	// Only a comment may follow the word on its last line.
	rest, _, _ := bytes.Cut(text[i:], codec.LineFeed)
	w.end = i + len(rest)
	after := bytes.TrimSpace(rest)
	w.hasComment = bytes.HasPrefix(after, []byte{'#'})
	if len(after) > 0 && !w.hasComment {
		w.fault, w.faultAt = "text after a closing quote", i
	} else if quote != 0 {
		w.fault = codec.FaultOpenQuote
	}
	if w.fault != "" {
		w.markLiteral(i)
	}
	return w
}

// markLiteral sets w.literalAt, unless the word has already had a line feed inside quotes, even an
// escaped one.
func (w *shellWord) markLiteral(at int) {
	if !w.hasQuotedLines && !w.joinsQuotedLines {
		w.literalAt = at
	}
}

// startsEscape reports whether text begins with a backslash that applies to the next character. quote is the open quote, or 0.
func startsEscape(text []byte, quote byte) bool {
	hasNext := len(text) > 1 && text[1] != '\r'
	return text[0] == '\\' && quote != '\'' && hasNext
}

// add appends characters on which sh and dotenv agree.
func (w *shellWord) add(c ...byte) {
	w.shell, w.dotenv = append(w.shell, c...), append(w.dotenv, c...)
}

// addPlain appends the unescaped character text[i], and notes whether it is special to sh.
func (w *shellWord) addPlain(text []byte, i int, quote byte) {
	c := text[i]
	switch {
	case c == '\n':
		w.markLiteral(i)
		w.hasQuotedLines = true
	case quote == '\'': // nothing is expanded in single quotes
	case c == '$':
		w.hasVariable = true
	case c == '`':
		w.isExpanded = true
	case c == '~' && quote == 0:
		startsPath := i == 0 || text[i-1] == ':' // as in PATH=~/bin:~/go/bin
		w.isExpanded = w.isExpanded || startsPath
	}
	w.add(c)
}

// addEscaped appends what a backslash followed by text[i] stands for, either outside quotes or in
// double quotes.
func (w *shellWord) addEscaped(text []byte, i int, quote byte) {
	c := text[i]
	control := strings.IndexByte("nrt", c)
	switch {
	case c == '\n': // the line is continued
		w.joinsQuotedLines = w.joinsQuotedLines || quote != 0
	case quote == 0:
		mayBeWindowsPath := unicode.IsLetter(rune(c)) || unicode.IsDigit(rune(c)) || c == '.'
		if mayBeWindowsPath {
			w.escapesLetter = true
			w.markLiteral(i)
		}
		w.add(c)
	case strings.IndexByte("\\\"$`", c) >= 0: // the escapes of sh in double quotes
		w.add(c)
	case control >= 0: // only dotenv decodes these
		w.shell, w.dotenv = append(w.shell, '\\', c), append(w.dotenv, "\n\r\t"[control])
		w.escape, w.meaning = `\`+string(c), []string{"a line feed", "a carriage return", "a tab"}[control]
	default:
		w.add('\\', c)
	}
}

// logfmtLine matches a log line such as time=10:00 level=info, but not the setting A="x y=1".
var logfmtLine = codec.LazyRegexp(`^\w+=([^\s'"][^\s']*|"[^\s'"]*") [a-z]\w*=`)

// StartsWithAssignment reports whether the first line after any comments is NAME=VALUE or declares a variable. A log line
// does not count.
func StartsWithAssignment(text []byte) bool {
	line := codec.FirstContentLine(text, "#")
	if isUnsetVariable(line) {
		return true
	}
	name, _ := cutSetting(line)
	return name != nil && !logfmtLine().Match(line)
}

// NewEnv returns an encoder of a .env file.
func NewEnv(w *bufio.Writer, o codec.ExportOptions) codec.Encoder {
	return codec.NewRows(w, format.Env, o, false)
}
