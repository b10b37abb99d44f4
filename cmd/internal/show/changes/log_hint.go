package changes

import (
	"fmt"
	"strings"

	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
)

// showAllHint returns the end of a line that counts omitted changes, as in
//
//	… 15 more: log --prefix user: 7 shows all
//
// The command repeats the current filters for the one revision, which lifts the limit on its
// changes. The result is empty if that command cannot be displayed.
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
	// log takes only one operand. If the pattern needs it, flags must name the revision.
	if o.Sel.Pattern != "" {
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
