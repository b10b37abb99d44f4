package search

import (
	"bytes"
	"context"
	"io"
	"regexp"
	"regexp/syntax"
	"unicode/utf8"
)

// A Search is a regular expression whose search ends with a context. A search in one long text can take hours, and
// package regexp only stops at the end of the text.
type Search struct {
	*regexp.Regexp
	ctx  context.Context
	size int // instructions of the expression: how many steps each character takes at most

	filter *prefilter // nil: none
}

// NewSearch returns a Search that ends with ctx.
func NewSearch(ctx context.Context, re *regexp.Regexp) *Search {
	s := &Search{Regexp: re, ctx: ctx, size: 1}
	if tree, err := syntax.Parse(re.String(), syntax.Perl); err == nil {
		tree = tree.Simplify()
		if program, err := syntax.Compile(tree); err == nil {
			s.size = len(program.Inst)
			if program.StartCond()&syntax.EmptyBeginText == 0 { // an anchored search is quick to fail as it is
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
		if s.filter.words[i].isIn(text) || (len(text) > quickSearch && s.ctx.Err() != nil) {
			return true
		}
	}
	return false
}

// quickSearch is the number of steps that take at most a few milliseconds.
const quickSearch = 1 << 18

// Match reports whether a text has a match. It returns true if the context has ended, as engine.Range wants it.
func (s *Search) Match(text []byte) bool {
	if s.ctx.Err() != nil {
		return true
	}
	if s.filter != nil {
		hasWord := s.hasWord(text)
		if (hasWord && s.filter.exact) || (!hasWord && !s.filter.hasRare(text)) {
			return hasWord
		}
	}
	if len(text)*s.size <= quickSearch {
		return s.Regexp.Match(text)
	}
	r := s.reader(text)
	return (r != nil && s.MatchReader(r)) || s.ctx.Err() != nil
}

func (s *Search) FindIndex(text []byte) []int {
	if len(text)*s.size <= quickSearch {
		return s.Regexp.FindIndex(text)
	}
	r := s.reader(text)
	if r == nil {
		return nil
	}
	start := len(text) - len(r.rest)
	at := s.FindReaderIndex(r)
	for i := range at {
		at[i] += start
	}
	return at
}

// reader returns a reader that begins one character before the first possible match, or nil. The expression may look at
// that character, as \b does.
func (s *Search) reader(text []byte) *searchReader {
	prefix, _ := s.LiteralPrefix()
	at := bytes.Index(text, []byte(prefix))
	if at < 0 {
		return nil
	}
	_, before := utf8.DecodeLastRune(text[:at])
	return &searchReader{s: s, rest: text[at-before:]}
}

// A searchReader reads a text until the context ends.
type searchReader struct {
	s     *Search
	rest  []byte
	steps int // since the last look at the context
}

func (r *searchReader) ReadRune() (rune, int, error) {
	if r.steps += r.s.size; r.steps > quickSearch {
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
