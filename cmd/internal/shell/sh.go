package shell

import (
	"strings"

	"kvsh/cmd/internal/query/search"
)

// The parts of a line of sh.
const (
	shQuoted       = `\\.|'[^']*'|"(?:[^"\\]|\\.)*"`
	shSubstitution = `\$\([^()]*\)|\x60[^\x60]*\x60`
	shWord         = `(?:` + shQuoted + `|` + shSubstitution + `|[^\s;&|()<>'"\\])+`
	shRedirection  = `\d*[<>]+&?\s*` + shWord
)

var (
	shTokens        = search.Lazy(`#[^\n]*|` + shRedirection + `|(` + shWord + `)|([;&|()\n])`)
	shQuotes        = search.Lazy(shQuoted)
	shSubstitutions = search.Lazy(shSubstitution)
)

// shPrograms returns the unquoted words of each simple command in a line of sh, without comments and
// redirections. Unlike shCommands, it knows the operators of sh, so it never takes the flag of one
// program for another's. A command substitution is a command of its own, and leaves a $ in its word.
func shPrograms(text string) (programs [][]string) {
	var current []string
	for _, token := range shTokens().FindAllStringSubmatch(text, -1) {
		word, operator := token[1], token[2]
		switch {
		case operator != "":
			programs, current = append(programs, current), nil
		case word != "":
			word = shSubstitutions().ReplaceAllStringFunc(word, func(command string) string {
				command = strings.TrimPrefix(command, "$")
				programs = append(programs, shPrograms(command[1:len(command)-1])...)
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
