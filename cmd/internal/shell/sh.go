package shell

import (
	"strings"

	"kvsh/cmd/internal/query/search"
)

// These regular expressions approximate the syntax of sh, well enough to find the programs that a
// line starts; see writeSearch. \x60 is a backquote.
const (
	shQuoted       = `\\.|'[^']*'|"(?:[^"\\]|\\.)*"` // \c, '…' or "…"
	shSubstitution = `\$\([^()]*\)|\x60[^\x60]*\x60` // a command in backquotes, or $(…) without nesting
	shWord         = `(?:` + shQuoted + `|` + shSubstitution + `|[^\s;&|()<>'"\\])+`
	shRedirection  = `\d*[<>]+&?\s*` + shWord
)

var (
	// shTokens matches a comment, a redirection, a word (group 1) or an operator (group 2).
	shTokens        = search.Lazy(`#[^\n]*|` + shRedirection + `|(` + shWord + `)|([;&|()\n])`)
	shQuotes        = search.Lazy(shQuoted)
	shSubstitutions = search.Lazy(shSubstitution)
)

// ShPrograms returns the unquoted words of each simple command in a line of sh, without comments
// and redirections. A command substitution is a command of its own, and leaves a $ in its word:
//
//	sort -u >out | kvsh del "$(cat k)"    [sort -u] [cat k] [kvsh del $]
//
// Unlike shCommands, it knows the operators of sh, so it never takes the flag of one program for
// another's.
func ShPrograms(text string) (programs [][]string) {
	var current []string
	for _, token := range shTokens().FindAllStringSubmatch(text, -1) {
		word, operator := token[1], token[2]
		switch {
		case operator != "":
			programs, current = append(programs, current), nil
		case word != "":
			word = shSubstitutions().ReplaceAllStringFunc(word, func(command string) string {
				command = strings.TrimPrefix(command, "$")
				programs = append(programs, ShPrograms(command[1:len(command)-1])...)
				return "$"
			})
			current = append(current, shQuotes().ReplaceAllStringFunc(word, unquoteSh))
		}
	}
	return append(programs, current)
}

// unquoteSh returns the text of a match of shQuoted. Escapes within double quotes stay.
func unquoteSh(quoted string) string {
	if quoted[0] == '\\' {
		return quoted[1:]
	}
	return quoted[1 : len(quoted)-1]
}
