package query

import (
	"context"
	"strings"

	"kvsh/cmd/internal/dbconn/past"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/query/glob"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
)

// A word such as job[1] can be both the name of a key and a glob, which here matches job1. del
// prefers the key, while the PATTERN operand of a command is always a glob. This file fails a command
// if the two readings select different keys.

// checkPatternIsNoKey raises a doubt if the pattern is also a key, unless it matches exactly that
// key. It skips a pattern with a star that matches its own text, as job:* does. It reads only once
// for a pattern, and not at all if it is too late to fail the command.
func (sel *Selector) checkPatternIsNoKey(ctx context.Context, s *session.Session) {
	word, escaped := sel.Pattern, glob.Escape(sel.Pattern)
	if word == escaped || word == sel.checkedPattern || !s.DB.RefusesDoubts() {
		return
	}
	sel.checkedPattern = word

	matchesItself := glob.Match(ctx, []byte(word), []byte(word))
	if matchesItself && strings.Contains(word, "*") {
		// An everyday pattern such as job:* must not cost another read, so only del checks it.
		return
	}

	// No key sorts between word and word+"\x00", so this range can hold only the key itself.
	named := Selector{From: word, To: word + "\x00", At: sel.At}
	isKey := false
	for range named.firstEntries(ctx, s, 1) {
		isKey = true
	}
	if isKey && (!matchesItself || sel.otherMatch(ctx, s) != "") {
		raise(s, advice.Problem{
			Text: quote.Word(word) + " is both a glob and a key",
			Hint: "for the key, write " + spell(s, escaped) + "; for the glob, use --regex",
		})
	}
}

// WarnIfKeyIsPattern checks whether an operand that del has taken for a key matches other keys as a
// glob. If -y suggests a bulk delete, that fails the command. Otherwise it is worth only a note,
// because a scheduled job may delete such a key on purpose. hasSelection says that the line has a
// flag such as --limit. Such a flag cannot be combined with --exact, so the key must be escaped.
func WarnIfKeyIsPattern(ctx context.Context, s *session.Session, key string, hasSelection bool) {
	if s.Settings.Quiet && !s.Settings.Yes {
		return
	}
	sel := Selector{Pattern: key}
	other := sel.otherMatch(ctx, s)
	if other == "" {
		return
	}

	p := advice.Problem{
		Text: quote.Word(key) + " is both a key and a glob that matches " + quote.Word(other),
		Hint: "for the key, add --exact",
	}
	if hasSelection {
		p.Hint = "for the key, write " + spell(s, glob.Escape(key))
	}
	if strings.Contains(key, "*") {
		// Two stars match what one does.
		p.Hint += "; for the glob, write " + spell(s, strings.Replace(key, "*", "**", 1))
	}

	if s.Settings.Yes {
		raise(s, p)
	} else {
		s.Note(p.Text + ", and was read as the key; " + p.Hint)
	}
}

// otherMatch returns a key that matches the pattern but is not spelled like it, or "". It tests only
// the first keys with the pattern's prefix, so that del '*.log' does not scan a large database.
func (sel *Selector) otherMatch(ctx context.Context, s *session.Session) (other string) {
	const maxKeys = 1000
	r, err := sel.Resolve(ctx)
	if err != nil || s.DB.Reader() == nil {
		return ""
	}

	// Apply the pattern here and not in the engine, so that the limit counts the keys that are
	// tested, and not the keys that match.
	matches := r.Match
	r.Match, r.Limit, r.KeysOnly = nil, maxKeys, true

	err = past.View(ctx, s.DB.Reader(), sel.At, func(tx engine.Tx) error {
		for e, err := range s.DB.Family(tx).Scan(r) {
			if err != nil {
				return err
			}
			if e.Key != sel.Pattern && (matches == nil || matches([]byte(e.Key))) {
				other = strings.Clone(e.Key)
				break
			}
		}
		return nil
	})
	s.DB.FailCheck(err)
	return other
}
