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

// NoteNoMatch tells a person that no value met the conditions, unless a warning will give a better
// reason.
func (sel *Selector) NoteNoMatch(s *session.Session) {
	if sel.Where != nil && !slices.ContainsFunc(sel.Where.tree.Tests, sel.Where.lacksField) {
		s.Tell(notice.Tip("no value with " + sel.Where.String()))
	}
}

// NotePatternReadAsKey explains a pattern without wildcards, for a query that has found no key to
// look into. Such a pattern is probably a part of a flag that lacks quotes, or a word of SQL, as in
// --sort area desc.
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

// RequireKeys returns the answer "no", after a remark, if Scan has selected no key. Call it before
// blaming a field.
func (sel *Selector) RequireKeys(ctx context.Context, s *session.Session) error {
	if sel.found {
		return nil
	}
	s.Note("no key matches the selection")
	sel.ExplainEmpty(ctx, s)
	return exit.ErrNothingSelected
}

// NoteSkipped reports the values of a field that were left out of a result because they are not of
// the given class.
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
