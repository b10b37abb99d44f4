package files

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"unicode"
)

// Env is settings, as in a file called .env. Quotes and comments are read as sh reads them, but nothing is expanded
// or run:
//
//	# a comment
//	export PORT=8080        # another one
//	HOST="local host"       with \" \\ \$ for " \ $
//	NAME='it'\''s'
//
// A value without leading quote that sh would not read as one word, such as two words or it's, is taken as it is up to
// a comment, as the dotenv libraries take it. So are JSON and Windows paths, which sh would garble. The two differ on \n
// inside double quotes, so the user has to say what it is. A warning counts the settings that are not read as sh would.
type envReader struct {
	*Importer
	variables int64 // values with a $ that sh would replace
	unlike    int64 // settings that sh would read differently in another respect
	firstLine int64 // of the first of those
}

// bareExport finds a line like export NAME, which sets nothing.
var bareExport = pattern(`^export([ \t]+[A-Za-z_]\w*)+([ \t]+#.*)?$`)

// cutSetting returns the name in a line of settings and where the value begins. The name is nil if it is no such line.
func cutSetting(line []byte) (name []byte, value int) {
	name, rest, found := bytes.Cut(line, []byte{'='})
	value = len(line) - len(bytes.TrimLeft(rest, " \t"))
	if name = bytes.TrimSpace(name); bytes.HasPrefix(name, []byte("export ")) {
		name = bytes.TrimSpace(name[len("export "):])
	}
	isOther := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_.-", r)
	}
	if !found || len(name) == 0 || name[0] <= '9' || bytes.ContainsFunc(name, isOther) {
		return nil, 0
	}
	return name, value
}

// firstLine returns the first line of text that is neither blank nor a comment, or nil.
func firstLine(text []byte, commentMarks string) []byte {
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); len(line) > 0 && strings.IndexByte(commentMarks, line[0]) < 0 {
			return line
		}
	}
	return nil
}

func (m *envReader) read() error {
	for {
		line, ended, err := m.nextLine()
		switch {
		case err != nil:
			return err
		case len(line) == 0 && !ended:
			m.count("values with a $, which is not expanded", m.variables)
			if m.unlike > 0 {
				m.warn(fmt.Sprintf("settings imported literally, which sh would read differently: %d, the first in line %d", m.unlike, m.firstLine))
			}
			return nil
		}
		n := len(line)
		if text := bytes.TrimSpace(line); len(text) > 0 && text[0] != '#' {
			if n, err = m.setting(line); err != nil {
				return err
			}
		}
		m.use(min(n+1, len(m.window())))
	}
}

// setting takes the setting that the window begins with, in a line, and returns where its last line ends.
func (m *envReader) setting(line []byte) (n int, err error) {
	key, start := cutSetting(line)
	if key == nil && bareExport().Match(bytes.TrimSpace(line)) {
		m.Skipped["export lines without a value"]++
		return len(line), nil
	}
	if key == nil {
		return 0, m.fail(0, "want NAME=VALUE")
	}
	key = bytes.Clone(key) // the window may move
	isQuoted := start < len(line) && (line[start] == '"' || line[start] == '\'')
	plain := line[start:]
	for i := start; i < len(line); i++ {
		if line[i] == '#' && (line[i-1] == ' ' || line[i-1] == '\t') {
			plain = line[start:i]
			break
		}
	}
	plain = bytes.TrimSpace(plain)
	plain, n = bytes.Clone(plain), len(line)
	// To sh, the line is a command if the name has other signs than _, or if blanks are around the =.
	isAssignment := !bytes.ContainsAny(key, ".-") && (len(plain) == 0 || bytes.HasSuffix(line[:start], []byte(string(key)+"=")))

	w := splitWord(plain)
	for isQuoted || bytes.ContainsAny(plain, `"'\`) { // the word may go on below this line
		w = splitWord(m.window()[start:])
		if w.end < len(m.window())-start || m.eof || !isQuoted && w.hasQuotedLines {
			n = start + w.end
			break
		}
		if err := m.more(); err != nil {
			return 0, err
		}
	}
	value, isAsSh := w.shell, isAssignment && !w.isExpanded
	switch {
	case !isQuoted && (w.fault != "" || w.hasQuotedLines || m.Quotes != "none" && (w.escapesLetter || json.Valid(plain))):
		value, n = plain, len(line)
		isAsSh = isAsSh && w.fault == "" && bytes.Equal(plain, w.shell)
		w.hasVariable = bytes.IndexByte(plain, '$') >= 0
	case w.fault != "":
		return 0, m.fail(start+w.faultAt, w.fault)
	case m.Quotes == "none" || bytes.Equal(w.shell, w.dotenv):
	case m.Quotes != "":
		value = w.dotenv
	default:
		return 0, m.fail(start+1, w.escape+" in this value is ambiguous").or(
			Suggestion{Text: "if " + w.escape + " is " + w.meaning + ", as dotenv libraries read it", Flags: []string{"--quotes", "backslash"}},
			Suggestion{Text: "if it is a backslash and a letter, as sh reads it", Flags: []string{"--quotes", "none"}})
	}
	if w.hasVariable {
		m.variables++
	}
	if !isAsSh {
		m.unlike++
		m.firstLine = cmp.Or(m.firstLine, m.lineNumber())
	}
	return n, m.put(0, Record{Key: key, Value: value})
}

// A shellWord is the value of an assignment after quote removal.
type shellWord struct {
	shell  []byte // as sh reads it
	dotenv []byte // the same, but with \n, \r and \t in double quotes as control characters
	end    int    // of the last line of the word, before its line feed

	escape, meaning string // the last of those three escapes, and the name of its character

	fault   string // why the text is not a single word
	faultAt int

	hasVariable    bool // sh would expand a $
	isExpanded     bool // sh would expand a ~, or run a command in backquotes
	hasQuotedLines bool // quotes span several lines
	escapesLetter  bool // outside of quotes, a backslash is before a character that needs none
}

// splitWord reads the word that text begins with, and the comment after it.
func splitWord(text []byte) (w shellWord) {
	add := func(c ...byte) { w.shell, w.dotenv = append(w.shell, c...), append(w.dotenv, c...) }
	var quote byte // that is open
	i := 0
	for ; i < len(text) && (quote != 0 || strings.IndexByte(" \t\r\n;&|<>()", text[i]) < 0); i++ {
		switch c := text[i]; {
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote, w.faultAt = c, i
		case c != '\\' || quote == '\'' || i+1 == len(text) || text[i+1] == '\r':
			w.hasVariable = w.hasVariable || c == '$' && quote != '\''
			w.isExpanded = w.isExpanded || c == '`' && quote != '\'' || c == '~' && quote == 0 && (i == 0 || text[i-1] == ':')
			w.hasQuotedLines = w.hasQuotedLines || c == '\n'
			add(c)
		default:
			i++
			next := text[i]
			control := strings.IndexByte("nrt", next)
			switch {
			case next == '\n': // the line is continued
			case quote == 0:
				w.escapesLetter = w.escapesLetter || unicode.IsLetter(rune(next)) || unicode.IsDigit(rune(next)) || next == '.'
				add(next)
			case strings.IndexByte("\\\"$`", next) >= 0:
				add(next)
			case control >= 0:
				w.shell, w.dotenv = append(w.shell, c, next), append(w.dotenv, "\n\r\t"[control])
				w.escape, w.meaning = string(text[i-1:i+1]), []string{"a line feed", "a carriage return", "a tab"}[control]
			default:
				add(c, next)
			}
		}
	}
	rest, _, _ := bytes.Cut(text[i:], lineFeed)
	w.end = i + len(rest)
	if after := bytes.TrimSpace(rest); len(after) > 0 && after[0] != '#' {
		w.fault, w.faultAt = "text after a closing quote", i
	} else if quote != 0 {
		w.fault = faultOpenQuote
	}
	return w
}
