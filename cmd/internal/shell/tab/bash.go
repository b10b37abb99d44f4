package tab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/completions"
	"kvsh/format"
	"kvsh/repl"
)

// bash does less for a completion than zsh and fish do, so answerBash has more work:
//
//   - bash replaces only the end of a word. A colon is normally in COMP_WORDBREAKS, so to complete
//     user:a to user:ada, the answer must be "ada". The rest, "user:", is called the kept part.
//   - bash inserts a candidate as it is, so kvsh has to quote it.
//   - bash has no place for the note that describes a candidate.
//
// For the request and the headers of the answer, see tabWord.

// With these values of COMP_TYPE, bash inserts the candidates instead of listing them.
const (
	bashMenu   = "37" // '%': one after the other
	bashInsert = "42" // '*': all at once
)

// defaultBashColumns is the width of the terminal if bash does not know it.
const defaultBashColumns = 80

// A bashRequest holds the arguments that only the script for bash passes: WORD, TYPE and COLUMNS.
type bashRequest struct {
	// replaced is the text that bash replaces with a candidate. That is only the end of the last
	// word, normally the part after its last character that is in COMP_WORDBREAKS.
	replaced string

	// insertsCandidates says that bash inserts the candidates instead of listing them.
	insertsCandidates bool

	// columns is the width of the terminal.
	columns int
}

func parseBashRequest(args []string) (bashRequest, error) {
	if len(args) != 3 {
		return bashRequest{}, errors.New("__tab bash wants LINE, WORD, TYPE and COLUMNS")
	}
	word, compType, width := args[0], args[1], args[2]

	columns, err := strconv.Atoi(width)
	if err != nil || columns <= 0 {
		columns = defaultBashColumns
	}
	inserts := compType == bashMenu || compType == bashInsert
	return bashRequest{replaced: word, insertsCandidates: inserts, columns: columns}, nil
}

// keptPart returns the start of the last word, as it was typed, which bash does not replace.
func (req bashRequest) keptPart(line *completions.Line) string {
	if kept, ok := strings.CutSuffix(line.Raw, req.replaced); ok {
		return kept
	}
	return ""
}

// answerBash adapts an answer to bash and writes it. args are the arguments after LINE.
func answerBash(
	ctx context.Context, s *session.Session, tree cmdline.Tree, line *completions.Line, answer tabAnswer, args []string,
) error {
	req, err := parseBashRequest(args)
	if err != nil {
		return err
	}

	if line.Open() {
		answer.candidates = keepQuoteOpen(ctx, &s.Streams, tree, line, answer.candidates)
	}
	if isSolePartial(answer.candidates) {
		answer.header = headerLevel
	}

	kept := req.keptPart(line)
	if answer.header == headerInside {
		// These candidates do not continue the whole word, but they must continue the part that
		// bash keeps. So complete a line that has only that part.
		keptLine := completions.Split("bash", "kvsh "+kept, s.Getenv)
		changesKeptPart := func(c repl.Candidate) bool { return !strings.HasPrefix(c.Text, keptLine.Word) }
		answer.candidates = slices.DeleteFunc(answer.candidates, changesKeptPart)
		line = &keptLine
	}

	writeBash(s.Data, req, answer, bashReplacements(line, kept, answer.candidates))
	return nil
}

// isSolePartial reports whether there is just one candidate, and more must follow it in the same
// word.
func isSolePartial(all []repl.Candidate) bool { return len(all) == 1 && all[0].Partial }

// keepQuoteOpen replaces a sole partial candidate, such as user:, with its continuations, such as
// user:1 and user:2. Given a single candidate, bash would close the quote, and the user could not
// go on typing the word.
func keepQuoteOpen(
	ctx context.Context, s *terminal.Streams, tree cmdline.Tree, line *completions.Line, all []repl.Candidate,
) []repl.Candidate {
	for isSolePartial(all) {
		text := all[0].Text
		next, kind := candidatesOf(ctx, s, tree, line.Words[1:], text)
		isLonger := func(c repl.Candidate) bool { return len(c.Text) > len(text) }
		switch {
		case slices.ContainsFunc(next, isLonger):
			all = next
		case kind == cmdline.Test:
			// Only an operator can continue the name of the field.
			return append(all, repl.Candidate{Text: text + "=", Partial: true})
		default:
			return all
		}
	}
	return all
}

// bashReplacements returns the text that bash inserts for each candidate: it is quoted to fit the
// line, and lacks the part that bash keeps.
func bashReplacements(line *completions.Line, kept string, candidates []repl.Candidate) []string {
	isComplete := func(i int) bool { return !candidates[i].Partial }
	texts := line.Inserts(candidateTexts(candidates), isComplete)
	for i, text := range texts {
		texts[i] = text[min(len(kept), len(text)):]
	}
	return texts
}

// writeBash writes the header, and the replacement for each candidate. A note has to be a part of
// the text, so it is added only if bash merely lists the candidates.
func writeBash(w io.Writer, req bashRequest, answer tabAnswer, replacements []string) {
	isListed := len(answer.candidates) > 1 && !req.insertsCandidates
	widest := 0
	for _, text := range replacements {
		widest = max(widest, format.Width(text))
	}
	noteColumn := min(widest, req.columns/2)

	fmt.Fprintln(w, answer.header)
	for i, text := range replacements {
		note := answer.candidates[i].Note
		if isListed && note != "" {
			text = withNote(text, note, noteColumn, req.columns)
		}
		fmt.Fprintln(w, text)
	}

	if answer.header == headerInside && isListed {
		// bash would replace the word with the common prefix of the candidates. A blank candidate
		// makes that prefix empty, so the word stays.
		fmt.Fprintln(w, " ")
	}
}

// withNote pads a text to noteColumn, and adds as much of a note as fits a line of the terminal.
func withNote(text, note string, noteColumn, columns int) string {
	width := format.Width(text)
	padding := strings.Repeat(" ", max(noteColumn-width, 0))
	// Leave room for the parentheses, and keep the last column free.
	room := columns - width - len(padding) - len("  ()") - 1
	if format.Width(note) > room {
		note = format.Cut(note, max(room-1, 0)) + "…"
	}
	return text + padding + "  (" + note + ")"
}
