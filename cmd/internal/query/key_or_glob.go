package query

import (
	"context"
	"strings"

	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/query/glob"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
)

// A word such as job[1] can be both a glob and the name of a key. del prefers the key, while a
// PATTERN is always a glob. This file warns where the two readings select different keys. The
// warnings depend on the data, so they are not doubts.

// warnIfPatternIsKey warns if the pattern is also a key, unless it matches exactly that key.
func (sel *Selector) warnIfPatternIsKey(ctx context.Context, s *session.Session) {
	word, escaped := sel.Pattern, glob.Escape(sel.Pattern)
	if word == escaped {
		return
	}
	matchesItself := glob.Match(ctx, []byte(word), []byte(word))
	if matchesItself && strings.Contains(word, "*") {
		// An everyday pattern such as job:* must not cost another read, so del warns instead.
		return
	}

	named := Selector{From: word, To: word + "\x00", At: sel.At}
	isKey := false
	for range named.firstEntries(ctx, s, 1) {
		isKey = true
	}
	if isKey && (!matchesItself || sel.otherMatch(ctx, s) != "") {
		s.Warn(quote.Word(word) + " was read as a glob, but is also a key; to select that key, write " + spell(s, escaped))
	}
}

// WarnIfKeyIsPattern warns if an operand that del has taken for a key matches other keys as a glob.
// A job may delete such a key on purpose, so -q hides the warning unless -y suggests a bulk delete.
func WarnIfKeyIsPattern(ctx context.Context, s *session.Session, key string) {
	sel := Selector{Pattern: key}
	other := sel.otherMatch(ctx, s)
	if other == "" {
		return
	}
	text := quote.Word(key) + " was read as a key, but is also a glob that matches " + quote.Word(other) +
		"; if you mean the key, write " + spell(s, glob.Escape(key))
	s.Tell(notice.AlertIf(s.Settings.Yes, text).As(notice.KindWarning))
}

// otherMatch returns the first key in the range that is not spelled like the pattern, or "".
func (sel *Selector) otherMatch(ctx context.Context, s *session.Session) string {
	for e := range sel.firstEntries(ctx, s, 2) {
		if e.Key != sel.Pattern {
			return strings.Clone(e.Key)
		}
	}
	return ""
}
