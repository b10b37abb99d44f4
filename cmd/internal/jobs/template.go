package jobs

import (
	"path/filepath"
	"slices"
	"strings"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
)

// A commandTemplate is the CMD of work, in which a placeholder may stand for the name of a job.
type commandTemplate struct {
	words       []string
	placeholder string // empty without -I
	prefix      string // the part of a key that is not its name
}

// queuePrefix returns the part of the selected keys that names the queue. For a glob, that is its literal beginning up to the
// last colon, so 'job:1*' gives the same names as 'job:*', and 'img/*.png' and 'https://*' keep the whole key.
func queuePrefix(sel *query.Selector) string {
	if sel.Prefix != "" {
		return sel.Prefix
	}
	literal, _ := query.CutGlob([]byte(sel.Pattern))
	literal, _, _ = strings.Cut(literal, "://")
	return literal[:strings.LastIndexByte(literal, ':')+1]
}

func (t *commandTemplate) nameOf(key string) string { return strings.TrimPrefix(key, t.prefix) }

// wordsFor returns the command line for the job with the given key.
func (t *commandTemplate) wordsFor(key string) []string {
	if t.placeholder == "" {
		return t.words
	}
	words := make([]string, len(t.words))
	for i, word := range t.words {
		words[i] = strings.ReplaceAll(word, t.placeholder, t.nameOf(key))
	}
	return words
}

func (t *commandTemplate) hasPlaceholder(word string) bool {
	return t.placeholder != "" && strings.Contains(word, t.placeholder)
}

// check refuses a placeholder that is not used, or that a shell would run as code.
func (t *commandTemplate) check() error {
	if t.placeholder == "" || len(t.words) == 0 {
		return nil
	}
	if t.hasPlaceholder(t.words[0]) {
		return exit.Usagef("-I: the name of the program cannot contain %s", quote.Word(t.placeholder)).
			WithHint("write the program and its arguments as separate words, as in gzip " + t.placeholder)
	}
	if !slices.ContainsFunc(t.words, t.hasPlaceholder) {
		return exit.Usagef("-I: CMD does not contain %s", quote.Word(t.placeholder))
	}
	for i, word := range t.words {
		shell := filepath.Base(word)
		if slices.Contains(shells, shell) && t.hasPlaceholder(shellScript(t.words[i+1:])) {
			return exit.Usagef("-I: %s would run the name of a job as code", shell).
				WithHint(`pass it as an argument: sh -c 'gzip "$1"' sh ` + t.placeholder)
		}
	}
	return nil
}

// shellScript returns the script that a shell with these arguments is given by -c, or "".
func shellScript(args []string) string {
	hasScript := false
	for i := 0; i < len(args); i++ {
		arg := args[i]
		switch {
		case strings.HasPrefix(arg, "--"):
		case strings.HasPrefix(arg, "-"), strings.HasPrefix(arg, "+"):
			hasScript = hasScript || strings.Contains(arg, "c")
			if strings.ContainsAny(arg, "oO") { // as in -eo pipefail
				i++
			}
		case hasScript:
			return arg
		default:
			return ""
		}
	}
	return ""
}

// warnOfBraces warns if CMD seems to be written for xargs or GNU parallel. It would succeed without doing anything, and
// every job would be deleted.
func (t *commandTemplate) warnOfBraces(s *session.Session) {
	line := strings.Join(t.words, " ")
	isForAnother := strings.Contains(line, " -exec") || strings.Contains(line, "xargs ") || strings.Contains(line, "parallel ")
	if isForAnother {
		return
	}
	for _, ofParallel := range []string{"{.}", "{/}", "{//}", "{/.}"} {
		if t.placeholder != "" && t.placeholder != ofParallel && strings.Contains(line, ofParallel) {
			s.Warn(ofParallel + " is passed to CMD as it is; only " + t.placeholder + " is replaced")
		}
	}
	if t.placeholder != "" || !strings.Contains(line, "{}") {
		return
	}
	const text = "{} is passed to CMD as it is; add -I {} to replace it with the name of each job"
	if slices.Contains(t.words, "{}") {
		s.Warn(text)
	} else { // within a word it may well be JSON, so -q silences it
		s.Note(text)
	}
}
