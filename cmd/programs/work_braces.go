package programs

import (
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/proc"
	"kvsh/cmd/internal/query/search"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/shell"
	"kvsh/cmd/programs/internal/jobs"
)

// find and GNU parallel replace {} by themselves, but work needs -I. If the user forgets that, CMD
// gets the braces. A program such as rm -f then succeeds, and every job is deleted undone. But
// braces can also be part of the program's own code, so the word around them decides:
//
//	rm -f ./{}               refused
//	sh -c 'rm -f "{}"'       refused, because the word is {} once sh has removed the quotes
//	jq '.options // {}'      runs, because the word has a space or a quote
//	sh -c 'echo ${X:-{}}'    runs, because sh expands it
//	find -exec rm {} +       runs, because the braces are meant for find

// parallelPlaceholders are the other placeholders of GNU parallel, which -I {} does not replace.
var parallelPlaceholders = []string{"{.}", "{/}", "{//}", "{/.}"}

// replacers are the words after which another program may replace the placeholders.
var replacers = []string{"-exec", "-execdir", "-ok", "-okdir", "xargs", "parallel"}

// shExpansion matches a parameter expansion of sh, up to its first closing brace.
var shExpansion = search.Lazy(`\$\{[^}]*\}`)

// checkBraces returns an error if CMD has a placeholder that work would not replace. Strict mode
// also refuses one that may be part of the program's code.
func checkBraces(s *session.Session, t *jobs.Template) error {
	if s.Settings.IsLenient {
		return nil
	}
	// With -I and another word, the user has said that {} is not the placeholder.
	unreplaced := slices.DeleteFunc(slices.Clone(parallelPlaceholders), func(p string) bool { return p == t.Placeholder })
	if t.Placeholder == "" {
		unreplaced = append(unreplaced, jobs.Braces)
	}

	words := withScriptsSplit(t.Words)
	for i, word := range words {
		isNestedWorker := word == "work" && slices.Contains(words[i:], "-I")
		if isReplacer(word) || isNestedWorker {
			break
		}
		mayBeCode := strings.ContainsAny(word, " \t\n'\"")
		for _, placeholder := range unreplaced {
			if !mayBeCode && strings.Contains(shExpansion().ReplaceAllString(word, ""), placeholder) {
				return unreplacedError(t, placeholder)
			}
		}
	}

	if t.Placeholder != "" && len(t.Words) > 0 && !t.IsPlaceholderUsed() {
		s.DoubtIfStrict("-I: CMD does not contain " + t.Placeholder)
	}
	line := strings.Join(t.Words, " ")
	hasReplacer := slices.ContainsFunc(slices.Concat(words, strings.Fields(line)), isReplacer)
	for _, placeholder := range unreplaced {
		if !hasReplacer && strings.Contains(line, placeholder) {
			s.DoubtIfStrict(placeholder + " would be passed to CMD as it is")
		}
	}
	return s.DB.Refusal()
}

func isReplacer(word string) bool {
	return slices.Contains(replacers, word[strings.LastIndexByte(word, '/')+1:])
}

// withScriptsSplit returns words with each script of sh -c replaced by the words of its commands.
func withScriptsSplit(words []string) []string {
	i := jobs.ScriptIndex(words, proc.Shells)
	if i < 0 {
		return words
	}
	split := slices.Clone(words[:i])
	for _, command := range shell.ShPrograms(words[i]) {
		split = append(split, withScriptsSplit(command)...)
	}
	return append(split, withScriptsSplit(words[i+1:])...)
}

func unreplacedError(t *jobs.Template, placeholder string) error {
	err := exit.Refusedf("%s would be passed to CMD as it is, instead of the name of each job", placeholder)
	const asArgument = `pass it to sh as an argument: -I {} -- sh -c 'gzip "$1"' sh {}`
	switch {
	case placeholder != jobs.Braces:
		return err.WithHint("work replaces only the word after -I, with the whole name; to change the name, " + asArgument)
	case jobs.ScriptIndex(t.Words, proc.Shells) >= 0:
		return err.WithHint("to use the name, " + asArgument + "; if CMD needs the braces, add -I %job%")
	}
	return err.WithHint("add -I {} before --; if CMD needs the braces, add -I %job% instead")
}
