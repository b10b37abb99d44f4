package tab

import (
	"context"
	"slices"
	"strings"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/query/glob"
	"kvsh/cmd/internal/session"
	"kvsh/repl"

	"github.com/spf13/cobra"
)

// completePattern completes a key where a glob is expected. Each candidate is escaped so that it
// matches only itself: the key a*b is offered as a\*b. The word may be the start of the key, or the
// start of the escaped key that an earlier Tab inserted.
func completePattern(s *session.Session, l *cmdline.Line, word string) lookup {
	prefix, endsInEscape := unescape(word)
	find := completeKeys(s, l, prefix, false)
	if find == nil {
		return nil
	}

	escape := func(key string) string {
		if strings.HasPrefix(key, "-") && !l.Ended {
			// Escape the dash too, or the word would be read as a flag.
			return `\` + glob.Escape(key)
		}
		return glob.Escape(key)
	}
	return func(ctx context.Context) repl.Completion {
		found := find(ctx)
		for i, c := range found.Candidates {
			found.Candidates[i].Text = escape(c.Text)
		}
		found.Greatest = escape(found.Greatest)
		if endsInEscape {
			// Keep only the keys whose next character needs the backslash that has been typed.
			start := escape(prefix) + `\`
			found.Candidates = slices.DeleteFunc(found.Candidates, func(c repl.Candidate) bool { return !strings.HasPrefix(c.Text, start) })
		}
		return found
	}
}

// unescape removes the escapes that completePattern adds. endsInEscape reports whether the word stops halfway through one.
func unescape(word string) (text string, endsInEscape bool) {
	var b strings.Builder
	for i := 0; i < len(word); i++ {
		if word[i] == '\\' {
			if i+1 == len(word) {
				return b.String(), true
			}
			if strings.IndexByte(`*?[\-`, word[i+1]) >= 0 {
				i++
			}
		}
		b.WriteByte(word[i])
	}
	return b.String(), false
}

// completePatternOrField completes the first operand of stats and sum, which is a glob or a field.
// Those commands take a word without *, ? or [ for a field, so a whole key without these characters
// is not offered. A prefix such as user: is offered, because a wildcard can still follow.
func completePatternOrField(s *session.Session, l *cmdline.Line, word string) lookup {
	keys := either(completePattern(s, l, word), nil) // either turns a nil lookup into an empty one.
	patterns := func(ctx context.Context) repl.Completion {
		found := keys(ctx)
		found.Candidates = slices.DeleteFunc(found.Candidates, func(c repl.Candidate) bool {
			return !c.Partial && !glob.HasWildcard(c.Text)
		})
		return found
	}
	return preferPrefix(word, either(patterns, completeKind(s, nil, l, cmdline.Field, word)))
}

// hasSelection reports whether a line has a flag that selects keys, such as --where.
func hasSelection(l *cmdline.Line) bool {
	// Bind the selection flags to a scratch command, to learn their names.
	selecting := &cobra.Command{}
	new(query.Selector).Bind(selecting)
	for name := range l.Values {
		if selecting.Flags().Lookup(name) != nil {
			return true
		}
	}
	return false
}

// keySelector returns a selector for the flags and the glob that have been typed so far. It selects
// by the name of a key only, and ignores --where.
func keySelector(l *cmdline.Line) *query.Selector {
	v := l.Values
	sel := &query.Selector{Prefix: v["prefix"], Suffix: v["suffix"], Contains: v["contains"], Regex: v["regex"], From: v["from"], To: v["to"]}
	switch l.Spec().Operand(0).Kind {
	case cmdline.Pattern, cmdline.KeyOrGlob, cmdline.PatternOrField:
		sel.TakePattern(l.Operands)
	}
	return sel
}
