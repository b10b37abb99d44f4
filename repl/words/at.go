package words

import (
	"errors"
	"strings"
)

// At returns the last word of a source, which may be incomplete, and the words before it in the same command. start is
// the byte offset of the word. ok is false if the source does not end in a command, but, for example, in a comment.
func At(src string) (before []string, word string, start int, ok bool) {
	whole := src
	commands, err := Split(nil, whole, ShellGrammar)
	var syntax *SyntaxError
	if errors.As(err, &syntax) && syntax.Open {
		whole += src[syntax.Offset : syntax.Offset+1]
		commands, err = Split(nil, whole, ShellGrammar)
	}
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
	if w := last.Words[n]; w.End == len(whole) {
		last.Words = last.Words[:n]
		return last.Texts(nil), w.Text, w.Start, true
	}
	gap := whole[last.Words[n].End:]
	if strings.Contains(gap, "#") {
		return nil, "", 0, false
	}
	if strings.ContainsAny(gap, ";\n") {
		return nil, "", len(src), true
	}
	return last.Texts(nil), "", len(src), true
}
