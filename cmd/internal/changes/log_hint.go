package changes

import (
	"fmt"
	"strings"

	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
)

// showAllHint returns the end of a line that counts omitted changes. It names the command that shows all selected changes of
// a revision, and is empty if that command cannot be displayed.
func (w *CommitWriter) showAllHint(rev engine.Rev) string {
	o, words := w.request, w.s.InFamily("log")
	addFlag := func(name, value string) {
		if value != "" {
			words = append(words, name, value)
		}
	}
	addFlag("-F", o.Field)
	addFlag("--key", o.Key)
	addFlag("--prefix", o.Sel.Prefix)
	addFlag("--suffix", o.Sel.Suffix)
	if o.Grep != nil {
		addFlag("--grep", o.Grep.String())
	}
	words = append(words, o.Sel.Where.Flags()...)

	operand := fmt.Sprint(rev)
	if o.Sel.Pattern != "" { // log takes only one operand
		words = append(words, "--since", operand, "--until", operand)
		operand = o.Sel.Pattern
	}
	if strings.HasPrefix(operand, "-") {
		words = append(words, "--")
	}
	command := quote.Command(append(words, operand), w.s.Origin == session.FromShell)
	if command == "" {
		return ""
	}
	return ": " + command + " shows all"
}
