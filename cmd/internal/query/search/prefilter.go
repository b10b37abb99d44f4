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

// Looking for a few fixed words is 10 to 50 times as fast as package regexp, which has no fast path
// for alternatives or for ignoring case. So this file finds words that a text must contain in order
// to match. It derives them from the syntax tree of the expression, from the leaves up:
//
//	expression      words          whole  exact
//	(?i)error|warn  error, warn    yes    yes
//	colou?r         colour, color  yes    yes
//	timeout.*db     timeout        no     no
//	[a-z]+          (none)
//
// A text without any of the words cannot match, apart from the exception at prefilter.rare. If the
// prefilter is exact, a text with one of the words does match, and the expression need not run.

// A prefilter is a set of words, such that every match of an expression contains one of them. The
// zero prefilter says nothing about the matches.
type prefilter struct {
	words []word // nil if no such set is known
	whole bool   // every match is one of the words, and does not merely contain one
	exact bool   // in addition, every occurrence of a word is a match

	// rare has the case variants that the words cannot express, because they take more bytes than
	// the letter that they stand for: the Kelvin sign for k, the long s for s. A text with one of
	// these may match even though it has none of the words.
	rare [][]byte
}

// A word is a byte string that is compared with some bits ignored, such as the bit 0x20 that tells
// A from a. A byte b matches at index i if b|ignored[i] == text[i].
type word struct {
	text    string // with the ignored bits set
	ignored string // the mask of ignored bits for each byte of text
}

// These limits keep a prefilter small enough to be fast.
const (
	maxWords      = 256 // for a set of alternatives
	maxProduct    = 16  // for multiplying two sets of alternatives; see join
	maxWordLength = 64  // in bytes
	maxClassRunes = 10  // a larger character class gives no words
)

// newPrefilter returns the prefilter of an expression that has been through Regexp.Simplify. It
// returns nil if there are no words, or if one of them is empty and so occurs in every text.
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

// An analysis finds the words of an expression, and collects the runes for prefilter.rare on the
// way.
type analysis struct{ rare []rune }

// of returns the prefilter of re, which is the zero prefilter for operators such as *, . and ^.
func (a *analysis) of(re *syntax.Regexp) prefilter {
	var parts []prefilter
	switch re.Op {
	case syntax.OpEmptyMatch:
		return emptyWord()
	case syntax.OpCapture:
		return a.of(re.Sub[0])
	case syntax.OpPlus:
		// A match of x+ contains a match of x, but may be longer.
		return prefilter{words: a.of(re.Sub[0]).words}
	case syntax.OpQuest:
		return anyOf([]prefilter{a.of(re.Sub[0]), emptyWord()})
	case syntax.OpLiteral:
		for _, r := range re.Rune {
			parts = append(parts, a.ofRune(r, re.Flags&syntax.FoldCase != 0))
		}
		return sequence(parts)
	case syntax.OpCharClass:
		// re.Rune has pairs of bounds. If case is ignored, the parser has already added the other
		// cases.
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

// emptyWord returns the prefilter of an expression that matches only the empty text.
func emptyWord() prefilter { return prefilter{words: []word{{}}, whole: true, exact: true} }

// ofRune returns the prefilter for one character. If fold is set, its word matches the other cases
// of the character too.
func (a *analysis) ofRune(r rune, fold bool) prefilter {
	// In package regexp, U+FFFD also matches every byte that is not valid UTF-8.
	if r == utf8.RuneError || !utf8.ValidRune(r) {
		return prefilter{}
	}

	cases := []rune{r}
	for other := unicode.SimpleFold(r); fold && other != r; other = unicode.SimpleFold(other) {
		cases = append(cases, other)
	}

	// Ignore each bit in which two cases differ. covered counts the cases that the word can
	// express.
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

	// With n bits ignored, the word matches 2^n byte strings. It is exact only if all of them are
	// cases of r. That holds for A and a, but not for cases that differ in two bits.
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

// sequence returns the prefilter for parts that follow each other. It joins neighbors into longer
// words where it can. If that leaves several runs of parts, a match must contain a word of each
// run, so the words of the most selective run will do.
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

// join returns the prefilter for a followed by b, which has each word of a followed by each word of
// b. It fails if a or b is not whole, or if the words would be too many or too long.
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

// moreSelective returns the prefilter that is likely to rule out more texts. It compares the
// lengths of their shortest words, counting at most four bytes, and prefers the longer. A tie goes
// to the prefilter with fewer words, and then to the greater full length of the shortest word.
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

// hasRare reports whether text contains a character of f.rare.
func (f *prefilter) hasRare(text []byte) bool {
	for _, r := range f.rare {
		if bytes.IndexByte(text, r[0]) >= 0 && bytes.Contains(text, r) {
			return true
		}
	}
	return false
}

// isIn reports whether text contains w, which must not be empty. It tests eight starting offsets at
// once for the first and the last byte of w, and compares all of w only where both match.
func (w *word) isIn(text []byte) bool {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	last := len(w.text) - 1
	places := len(text) - last // the number of offsets at which w could start
	if places < 8 {
		for i := range places {
			if w.begins(text[i:]) {
				return true
			}
		}
		return false
	}

	// Multiplying by ones repeats a byte in all eight bytes of a uint64.
	head, headIgnored := ones*uint64(w.text[0]), ones*uint64(w.ignored[0])
	tail, tailIgnored := ones*uint64(w.text[last]), ones*uint64(w.ignored[last])
	for next := 0; next < places; next += 8 {
		// The last round overlaps the previous one, so as not to read past the end. Byte k of
		// differs is zero if both ends of w match for a start at i+k.
		i := min(next, places-8)
		differs := (binary.LittleEndian.Uint64(text[i:i+8]) | headIgnored) ^ head
		differs |= (binary.LittleEndian.Uint64(text[i+last:i+last+8]) | tailIgnored) ^ tail

		// zeros has the high bit of each zero byte of differs. A borrow may set other high bits
		// too, but begins rejects those offsets.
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
