package words

import (
	"fmt"
	"strings"
)

// The prompt of kvsh looks like a Unix shell, but has no variables and few operators. Without a
// check, "del a && get b" would delete the keys a, &&, get and b. FindShSyntax finds such text, so
// that the prompt can refuse the line. The offending characters are called a mark.
//
// Some of these characters are also common in data, so the check is stricter for a command that was
// evidently copied from sh (IsFromSh). These words show the rules:
//
//	refused              a&&b  a|b  a>b  2>f  a&  <f  a\  `cmd`  $(cmd)  ${x}  $HOME
//	refused if from sh   a=1&b=2  n<4  a\*  $5  a:$id  a{1,2}  "$HOME"  "C:\new"
//	accepted             anything in single quotes or in valid JSON

// IsFromSh reports whether a command starts with the name of the program, as a line copied from sh
// does.
func (c Command) IsFromSh() bool {
	w := c.Words
	return w[0].Text == "kvsh" || (len(w) > 1 && w[0].Text == "$" && w[1].Text == "kvsh")
}

// FindShSyntax returns an error for the first sh syntax in commands that kvsh would mistake for
// data, or nil. The commands were split from src. The prompt refuses such input. Scripts do not get
// this check, so most of that syntax is data there.
func FindShSyntax(src string, commands []Command) *SyntaxError {
	for _, c := range commands {
		if at, mark := shSyntaxInWords(src, c); mark != "" {
			return shSyntaxError(at, mark)
		}
		if at, mark := shSyntaxInRedirection(src, c); mark != "" {
			return shSyntaxError(at, mark)
		}
	}
	return nil
}

// shSyntaxInWords returns the first mark in the words of c and its offset in src, or an empty mark.
func shSyntaxInWords(src string, c Command) (at int, mark string) {
	for i, w := range c.Words {
		// In a condition such as -w age>30, the > is a comparison.
		isCondition := i > 0 && (c.Words[i-1].Text == "-w" || c.Words[i-1].Text == "--where")
		if isCondition && !c.IsFromSh() {
			w = afterGreaterThan(src, w)
		}
		if at, mark := shSyntaxIn(src, w, c.IsFromSh()); mark != "" {
			return at, mark
		}
	}
	return 0, ""
}

// shSyntaxInRedirection is like shSyntaxInWords for the redirection of c.
func shSyntaxInRedirection(src string, c Command) (at int, mark string) {
	switch c.Redirect {
	case ToFile, AddFile:
		return shSyntaxIn(src, c.File, c.IsFromSh())
	case ToPipe:
		// Split takes || and |& for a pipe whose target begins with the second character.
		if c.Target[0] == '|' || c.Target[0] == '&' {
			end := c.Words[len(c.Words)-1].End
			return end + strings.IndexByte(src[end:], '|'), "|" + c.Target[:1]
		}
	}
	return 0, ""
}

// afterGreaterThan returns a condition such as age>30 with its Start moved past the >, so that the
// operator is not checked. It returns any other condition unchanged.
func afterGreaterThan(src string, condition Word) Word {
	text := src[condition.Start:condition.End]
	i := strings.IndexAny(text, `>=<|&$'"`+"`")
	if i > 0 && text[i] == '>' && i+1 < len(text) {
		condition.Start += i + 1
	}
	return condition
}

// shSyntaxError returns the error for a mark at the byte offset at, with advice on what to type.
func shSyntaxError(at int, mark string) *SyntaxError {
	problem, hint := "is sh syntax that does not work here", "to run the line in sh, start it with !kvsh"
	switch mark {
	case "&&":
		hint = `separate commands with ";", or ` + hint
	case "<":
		hint = "set --file FILE KEY and import FILE read a file; " + hint
	case "|", ">":
		problem, hint = "inside a word is ambiguous", "to redirect the output, put a space before "+mark
	}
	return &SyntaxError{
		Offset: at,
		Reason: fmt.Sprintf("'%s' %s; nothing was run", mark, problem),
		Hint:   hint + "; if it is data, put the word in single quotes",
	}
}

// shSyntaxIn returns the first mark in a word and its offset in src, or an empty mark if there is
// none. An unquoted | or > inside a word is a mark even if fromSh is false, because "list u:*|sort"
// would otherwise silently select other keys.
func shSyntaxIn(src string, w Word, fromSh bool) (at int, mark string) {
	// A word is an optional JSON value or quoted parts, followed by bare text. Skip the JSON.
	s := splitter{src: src[:w.End], pos: w.Start}
	if beginsJSON(src[w.Start]) {
		if n, err := s.jsonLength(); err == nil {
			s.pos += n
		}
	}

	// Skip the quoted parts. Reading them cannot fail, because Split has accepted the word.
	for s.pos < w.End && isQuote(src[s.pos]) {
		open := s.pos
		if src[open] == '\'' {
			_, _ = s.readSingleQuoted()
			continue
		}
		_, _ = s.readDoubleQuoted()
		if i, mark := shSyntaxInDoubleQuotes(src[open:s.pos]); fromSh && mark != "" {
			return open + i, mark
		}
	}

	for at := s.pos; at < w.End; at++ {
		if mark := unquotedMark(src[w.Start:at], src[at:w.End], fromSh); mark != "" {
			if mark[0] == '>' && isDescriptor(src[w.Start:at]) {
				return w.Start, src[w.Start : at+1] // the mark includes the descriptor, as in 2>
			}
			return at, mark
		}
	}
	return 0, ""
}

// unquotedMark returns the mark at the start of rest, or "". rest is the unquoted remainder of a
// word, and before is the part of the word that precedes it.
func unquotedMark(before, rest string, fromSh bool) string {
	isFirst, isLast := before == "", len(rest) == 1
	var isSyntax bool
	switch rest[0] {
	case '&', '|':
		if !isLast && rest[1] == rest[0] {
			return rest[:2]
		}
		isSyntax = rest[0] == '|' || fromSh || isFirst || isLast
	case '<':
		isSyntax = fromSh || isFirst
	case '>':
		isSyntax = true
	case '\\':
		isSyntax = fromSh || isLast // it would escape a space or continue the line
	case '{':
		isSyntax = fromSh && isBraceExpansion(rest)
	case '`':
		isSyntax = true
	case '$':
		if !isExpansion(rest) {
			return ""
		}
		isBracketed := rest[1] == '(' || rest[1] == '{'
		isVariableWord := isFirst && 'A' <= rest[1] && rest[1] <= 'Z' // $HOME
		isSyntax = fromSh || isBracketed || isVariableWord
	}
	if isSyntax {
		return rest[:1]
	}
	return ""
}

// shSyntaxInDoubleQuotes returns the first part of a double-quoted text that sh and kvsh read
// differently, and its offset.
func shSyntaxInDoubleQuotes(text string) (at int, mark string) {
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\' && (text[i+1] == '"' || text[i+1] == '\\'):
			i++
		case c == '\\', c == '`', isExpansion(text[i:]):
			return i, text[i : i+1]
		}
	}
	return 0, ""
}

// isExpansion reports whether text starts with a parameter expansion or command substitution of sh.
func isExpansion(text string) bool {
	if len(text) < 2 || text[0] != '$' {
		return false
	}
	c := text[1]
	isAlphanumeric := ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9')
	return isAlphanumeric || strings.IndexByte("_({?$!@*#", c) >= 0
}

// isBraceExpansion reports whether text, which starts with {, looks like a list such as {a,b} or a
// range such as {1..9}, which bash and zsh expand.
func isBraceExpansion(text string) bool {
	inside := text[:max(strings.LastIndexByte(text, '}'), 0)]
	depth := 0
	for i := range len(inside) {
		switch {
		case inside[i] == '{':
			depth++
		case inside[i] == '}' && depth == 1:
			return false
		case inside[i] == '}':
			depth--
		case inside[i] == ',', strings.HasPrefix(inside[i:], ".."):
			return true
		}
	}
	return false
}

func isDescriptor(text string) bool { return len(text) == 1 && '0' <= text[0] && text[0] <= '9' }
