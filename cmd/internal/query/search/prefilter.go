package search

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/bits"
	"regexp/syntax"
	"slices"
	"unicode"
	"unicode/utf8"
)

// A prefilter is a set of words of which every match of a regular expression contains one. Looking for the words is 10
// to 50 times as fast as package regexp, which has no fast path for alternatives or for ignoring case.
type prefilter struct {
	words []word // nil: nothing is known
	whole bool   // every match is one of the words
	exact bool   // and every occurrence of a word is a match

	// rare are the case variants that the words cannot express, because they are longer than the letter that they stand
	// for: the Kelvin sign for k, the long s for s. For a text with one of these, the words prove nothing.
	rare [][]byte
}

// A word is a text in which some bits are ignored, such as the bit that tells A from a.
type word struct {
	text    string // with the ignored bits set
	ignored string // for each byte of text
}

const (
	maxWords      = 256
	maxProduct    = 16 // the most words that joining two sets of alternatives may make
	maxWordLength = 64
	maxClassRunes = 10
)

// newPrefilter returns the prefilter of a simplified expression, or nil if it has none.
func newPrefilter(re *syntax.Regexp) *prefilter {
	var a analysis
	f := a.of(re)
	if f.shortest() == 0 {
		return nil
	}
	for _, r := range a.rare {
		f.rare = append(f.rare, utf8.AppendRune(nil, r))
	}
	return &f
}

// An analysis finds the words of an expression.
type analysis struct{ rare []rune }

func (a *analysis) of(re *syntax.Regexp) prefilter {
	var parts []prefilter
	switch re.Op {
	case syntax.OpEmptyMatch:
		return emptyWord()
	case syntax.OpCapture:
		return a.of(re.Sub[0])
	case syntax.OpPlus:
		return prefilter{words: a.of(re.Sub[0]).words}
	case syntax.OpQuest:
		return anyOf([]prefilter{a.of(re.Sub[0]), emptyWord()})
	case syntax.OpLiteral:
		for _, r := range re.Rune {
			parts = append(parts, a.ofRune(r, re.Flags&syntax.FoldCase != 0))
		}
		return sequence(parts)
	case syntax.OpCharClass: // the parser has already added the other cases
		for i := 0; i < len(re.Rune); i += 2 {
			for r := re.Rune[i]; r <= re.Rune[i+1]; r++ {
				if len(parts) == maxClassRunes {
					return prefilter{}
				}
				parts = append(parts, a.ofRune(r, false))
			}
		}
		return anyOf(parts)
	case syntax.OpConcat, syntax.OpAlternate:
		for _, sub := range re.Sub {
			parts = append(parts, a.of(sub))
		}
		if re.Op == syntax.OpConcat {
			return sequence(parts)
		}
		return anyOf(parts)
	}
	return prefilter{}
}

func emptyWord() prefilter { return prefilter{words: []word{{}}, whole: true, exact: true} }

// ofRune returns the word for a character, in any case if fold is set.
func (a *analysis) ofRune(r rune, fold bool) prefilter {
	if r == utf8.RuneError || !utf8.ValidRune(r) { // U+FFFD also matches every byte that is not UTF-8
		return prefilter{}
	}

	cases := []rune{r}
	for other := unicode.SimpleFold(r); fold && other != r; other = unicode.SimpleFold(other) {
		cases = append(cases, other)
	}

	text := utf8.AppendRune(nil, slices.Min(cases))
	ignored, covered := make([]byte, len(text)), 0
	for _, c := range cases {
		if utf8.RuneLen(c) == len(text) {
			for i, b := range utf8.AppendRune(nil, c) {
				ignored[i] |= b ^ text[i]
			}
			covered++
		} else if !slices.Contains(a.rare, c) {
			a.rare = append(a.rare, c)
		}
	}

	matched := 1
	for i, mask := range ignored {
		text[i] |= mask
		matched <<= bits.OnesCount8(mask)
	}
	return prefilter{words: []word{{string(text), string(ignored)}}, whole: true, exact: matched == covered}
}

// anyOf returns the prefilter for alternatives.
func anyOf(parts []prefilter) prefilter {
	all := prefilter{whole: len(parts) > 0, exact: len(parts) > 0}
	for _, part := range parts {
		if part.words == nil || len(all.words)+len(part.words) > maxWords {
			return prefilter{}
		}
		all.words = append(all.words, part.words...)
		all.whole, all.exact = all.whole && part.whole, all.exact && part.exact
	}
	return all
}

// sequence returns the prefilter for parts that follow each other. It joins neighbors into longer words where it can,
// and otherwise chooses the most selective run of parts.
func sequence(parts []prefilter) prefilter {
	var best prefilter
	run, broken := emptyWord(), false
	for _, part := range parts {
		if joined, ok := join(run, part); ok {
			run = joined
			continue
		}
		best, run, broken = moreSelective(best, run), part, true
	}
	if broken {
		return prefilter{words: moreSelective(best, run).words}
	}
	return run
}

// join returns the prefilter for a followed by b, unless it would have too many or too long words.
func join(a, b prefilter) (joined prefilter, ok bool) {
	if !a.whole || !b.whole || len(a.words)*len(b.words) > max(maxProduct, len(a.words), len(b.words)) {
		return joined, false
	}
	joined = prefilter{whole: true, exact: a.exact && b.exact}
	for _, first := range a.words {
		for _, second := range b.words {
			if len(first.text)+len(second.text) > maxWordLength {
				return joined, false
			}
			joined.words = append(joined.words, word{first.text + second.text, first.ignored + second.ignored})
		}
	}
	return joined, true
}

// moreSelective prefers words of at least four bytes, then fewer words, then longer words.
func moreSelective(a, b prefilter) prefilter {
	x, y := a.shortest(), b.shortest()
	if cmp.Or(cmp.Compare(min(x, 4), min(y, 4)), cmp.Compare(len(b.words), len(a.words)), cmp.Compare(x, y)) < 0 {
		return b
	}
	return a
}

// shortest returns the length of the shortest word, or 0 if there are none.
func (f *prefilter) shortest() int {
	if f.words == nil {
		return 0
	}
	return len(slices.MinFunc(f.words, func(a, b word) int { return len(a.text) - len(b.text) }).text)
}

// hasRare reports whether text has a character for which the words prove nothing.
func (f *prefilter) hasRare(text []byte) bool {
	for _, r := range f.rare {
		if bytes.IndexByte(text, r[0]) >= 0 && bytes.Contains(text, r) {
			return true
		}
	}
	return false
}

// isIn reports whether text contains w, which is not empty. It tests eight places at once for the first and the last
// byte of w.
func (w *word) isIn(text []byte) bool {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	last := len(w.text) - 1
	places := len(text) - last
	if places < 8 {
		for i := range places {
			if w.begins(text[i:]) {
				return true
			}
		}
		return false
	}
	head, headIgnored := ones*uint64(w.text[0]), ones*uint64(w.ignored[0])
	tail, tailIgnored := ones*uint64(w.text[last]), ones*uint64(w.ignored[last])
	for next := 0; next < places; next += 8 {
		i := min(next, places-8)
		differs := (binary.LittleEndian.Uint64(text[i:i+8]) | headIgnored) ^ head
		differs |= (binary.LittleEndian.Uint64(text[i+last:i+last+8]) | tailIgnored) ^ tail
		for zeros := (differs - ones) &^ differs & highs; zeros != 0; zeros &= zeros - 1 {
			if w.begins(text[i+bits.TrailingZeros64(zeros)/8:]) {
				return true
			}
		}
	}
	return false
}

// begins reports whether text, which is at least as long as w, begins with w.
func (w *word) begins(text []byte) bool {
	for i := range len(w.text) {
		if text[i]|w.ignored[i] != w.text[i] {
			return false
		}
	}
	return true
}
