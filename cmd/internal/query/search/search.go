package search

import (
	"bytes"
	"context"
	"io"
	"regexp"
	"regexp/syntax"
	"unicode/utf8"
)

// A Search is a regular expression whose matching can be canceled by a context.
//
// Package regexp stops only at the end of the text, which can take hours for a long text and a
// large expression. So if the worst case exceeds maxUncheckedSteps steps, a Search passes the text
// through a searchReader, which reports the end of the text once the context has ended. Match also
// tries a prefilter first: a set of words of which a match must contain one (see prefilter.go).
//
// Of the methods of the embedded Regexp, only Match and FindIndex have versions that can be
// canceled.
type Search struct {
	*regexp.Regexp
	ctx  context.Context
	size int // the number of compiled instructions, which bounds the steps for each character

	filter *prefilter // nil if the expression has no prefilter
}

// NewSearch returns a Search that ends with ctx.
func NewSearch(ctx context.Context, re *regexp.Regexp) *Search {
	s := &Search{Regexp: re, ctx: ctx, size: 1}
	if tree, err := syntax.Parse(re.String(), syntax.Perl); err == nil {
		tree = tree.Simplify()
		if program, err := syntax.Compile(tree); err == nil {
			s.size = len(program.Inst)
			// An expression that is anchored at the start of the text usually fails quickly without
			// a prefilter.
			if program.StartCond()&syntax.EmptyBeginText == 0 {
				s.filter = newPrefilter(tree)
			}
		}
	}
	return s
}

// WithContext returns the same search, but one that ends with ctx.
func (s *Search) WithContext(ctx context.Context) *Search {
	other := *s
	other.ctx = ctx
	return &other
}

// MayMatch is a quick test. If it returns false, no part of text has a match.
func (s *Search) MayMatch(text []byte) bool {
	return s.filter == nil || s.hasWord(text) || s.filter.hasRare(text)
}

// hasWord reports whether text contains a word of the prefilter, or the context has ended.
func (s *Search) hasWord(text []byte) bool {
	for i := range s.filter.words {
		if s.filter.words[i].isIn(text) || (len(text) > maxUncheckedSteps && s.ctx.Err() != nil) {
			return true
		}
	}
	return false
}

// maxUncheckedSteps is a number of steps that takes at most a few milliseconds. That much work may be
// done without checking the context.
const maxUncheckedSteps = 1 << 18

// Match reports whether a text has a match. If the context has ended, it returns true, as
// engine.Range.Match allows.
func (s *Search) Match(text []byte) bool {
	if s.ctx.Err() != nil {
		return true
	}

	// The prefilter can often give the answer by itself.
	if s.filter != nil {
		hasWord := s.hasWord(text)
		if (hasWord && s.filter.exact) || (!hasWord && !s.filter.hasRare(text)) {
			return hasWord
		}
	}

	if len(text)*s.size <= maxUncheckedSteps {
		return s.Regexp.Match(text)
	}
	r := s.reader(text)
	return (r != nil && s.MatchReader(r)) || s.ctx.Err() != nil
}

// FindIndex is like Regexp.FindIndex. If the context ends during the search, the result may be
// wrong.
func (s *Search) FindIndex(text []byte) []int {
	if len(text)*s.size <= maxUncheckedSteps {
		return s.Regexp.FindIndex(text)
	}
	r := s.reader(text)
	if r == nil {
		return nil
	}

	// The reader may skip the start of the text, and the offsets of the match are relative to it.
	start := len(text) - len(r.rest)
	at := s.FindReaderIndex(r)
	for i := range at {
		at[i] += start
	}
	return at
}

// reader returns a reader of text that skips ahead to the first occurrence of the expression's
// literal prefix, or nil if there is no occurrence and so no match. The reader begins one character
// earlier, because the expression may look at that character, as \b does.
func (s *Search) reader(text []byte) *searchReader {
	prefix, _ := s.LiteralPrefix()
	at := bytes.Index(text, []byte(prefix))
	if at < 0 {
		return nil
	}
	_, before := utf8.DecodeLastRune(text[:at])
	return &searchReader{s: s, rest: text[at-before:]}
}

// A searchReader is an io.RuneReader for a text. It returns io.EOF early if the context ends.
type searchReader struct {
	s     *Search
	rest  []byte
	steps int // the worst-case work since the context was last checked
}

func (r *searchReader) ReadRune() (rune, int, error) {
	if r.steps += r.s.size; r.steps > maxUncheckedSteps {
		r.steps = 0
		if r.s.ctx.Err() != nil {
			return 0, 0, io.EOF
		}
	}
	if len(r.rest) == 0 {
		return 0, 0, io.EOF
	}
	c, n := utf8.DecodeRune(r.rest)
	r.rest = r.rest[n:]
	return c, n, nil
}
