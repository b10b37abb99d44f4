package query

import (
	"context"
	"slices"
	"strings"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/query/glob"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/format"
	"kvsh/format/field"
)

// This file has the remarks with which commands explain an empty or incomplete result.

// NoteNoMatch tells a person at a terminal that no value has satisfied --where. It prints nothing
// if a tested field is missing from all values, because the warning about that field gives a better
// reason.
func (sel *Selector) NoteNoMatch(s *session.Session) {
	if sel.Where != nil && !slices.ContainsFunc(sel.Where.tree.Tests, sel.Where.lacksField) {
		s.Tell(notice.Tip("no value with " + sel.Where.String()))
	}
}

// NotePatternReadAsKey explains that a pattern without wildcards was taken as the name of a key.
// Call it if a query has found no key whose value it could examine. Such a pattern is probably a
// part of a flag's value that lacks quotes, or a word of SQL, as in --sort area desc. The SQL words
// asc and desc are reported even with -q, and strict mode refuses them.
func (sel *Selector) NotePatternReadAsKey(s *session.Session) {
	if sel.Pattern == "" || glob.HasWildcard(sel.Pattern) {
		return
	}

	text := quote.Word(sel.Pattern) + " was read as the name of a key, and selects nothing"
	isDesc := strings.EqualFold(sel.Pattern, "desc")
	if isDesc {
		text += "; --sort -FIELD sorts in descending order"
	}
	isSQL := isDesc || strings.EqualFold(sel.Pattern, "asc")
	s.Tell(notice.AlertIf(isSQL, text).DoubtIf(isSQL))
}

// RequireKeys prints a note and returns exit.ErrNothingSelected if Scan or Run has selected no key.
// Call it before reporting that no value has a field, which would be misleading without any values.
func (sel *Selector) RequireKeys(ctx context.Context, s *session.Session) error {
	if sel.found {
		return nil
	}
	s.Note("no key matches the selection")
	sel.ExplainEmpty(ctx, s)
	return exit.ErrNothingSelected
}

// NoteSkipped reports the values of a field that were left out of a result because they are not of
// the given class, such as numbers. -q hides the note unless some of the values may hold a number,
// as "$90" does.
func NoteSkipped(s *session.Session, name string, class field.Class, skipped field.Tally) {
	if skipped.N > 0 {
		s.AlertIf(skipped.MayHoldNumbers(), advice.SkippedText(name, class, skipped))
	}
}

// NoteUnreadable tells the user about values whose fields were treated as missing because they are
// not valid JSON.
func NoteUnreadable(s *session.Session, t field.Tally) {
	if t.N > 0 {
		s.Alert("the fields of " + format.HumanPlural(t.N, "value") + " cannot be read, because the JSON is not valid" + advice.Example(t))
	}
}
