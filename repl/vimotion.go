package repl

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file computes where vi's motions lead and which text its operators (d, c and y) apply to. It
// edits nothing; vi.go parses the commands and applies them. With the cursor on the b of ab:
//
//	text  set ab:cd "x y"
//	dw         b            a motion: up to the next word, which is the colon
//	dW         b:cd_        a big word ends only at a blank (shown as _)
//	diw       ab            a text object: the word around the cursor
//	di"              x y    a text object: the inside of the next quotes

// A viText is a text split into grapheme clusters, which are the characters that vi commands count.
// A position is an index into clusters, not a byte offset.
type viText struct {
	clusters []string
	cursor   int
}

func newViText(s bufferState) viText {
	var t viText
	for offset := 0; offset < len(s.text); {
		c := firstCluster(s.text[offset:])
		t.clusters = append(t.clusters, c)
		offset += len(c)
		if offset <= s.cursor {
			t.cursor++
		}
	}
	return t
}

// offset returns the byte offset of a position.
func (t *viText) offset(position int) (offset int) {
	for _, c := range t.clusters[:position] {
		offset += len(c)
	}
	return offset
}

// at returns the cluster at a position, or "" outside the text.
func (t *viText) at(position int) string {
	if position < 0 || position >= len(t.clusters) {
		return ""
	}
	return t.clusters[position]
}

// skip moves from position in the direction step (1 or -1), and returns the first position whose
// cluster is not wanted. If there is none, it returns the first position outside the text.
func (t *viText) skip(position, step int, wanted func(cluster string) bool) int {
	for t.at(position) != "" && wanted(t.at(position)) {
		position += step
	}
	return position
}

func isInLine(c string) bool { return c != "\n" }

func isBlank(c string) bool { return c == " " || c == "\t" || c == "\n" }

func isWordCharacter(c string) bool {
	r, _ := utf8.DecodeRuneInString(c)
	return r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r)
}

func (t *viText) lineStart() int { return t.skip(t.cursor-1, -1, isInLine) + 1 }

func (t *viText) lineEnd() int { return t.skip(t.cursor, 1, isInLine) }

// skipRun returns the first position, in the direction step, past the word or the run of blanks at
// position. Punctuation forms words of its own, unless big is set.
func (t *viText) skipRun(position, step int, big bool) int {
	first := t.at(position)
	return t.skip(position, step, func(c string) bool {
		return isBlank(c) == isBlank(first) && (big || isWordCharacter(c) == isWordCharacter(first))
	})
}

// wordMotion returns the position after one of the motions w, b and e, or W, B and E.
func (t *viText) wordMotion(position int, key rune) int {
	big := unicode.IsUpper(key)
	switch unicode.ToLower(key) {
	case 'w':
		return t.skip(t.skipRun(position, 1, big), 1, isBlank)
	case 'b':
		return t.skipRun(t.skip(position-1, -1, isBlank), -1, big) + 1
	}
	return min(t.skipRun(t.skip(position+1, 1, isBlank), 1, big), len(t.clusters)) - 1
}

// motion returns the position to which the motion c leads. inclusive means that an operator also
// applies to the character at that position. ok is false if c is not a motion or finds no target.
func (v *viState) motion(t *viText, c viCommand) (to int, inclusive, ok bool) {
	switch c.key {
	case 'h':
		return max(t.cursor-c.times(), t.lineStart()), false, true
	case 'l', ' ':
		return min(t.cursor+c.times(), t.lineEnd()), false, true
	case '0':
		return t.lineStart(), false, true
	case '^':
		return min(t.skip(t.lineStart(), 1, isBlank), t.lineEnd()), false, true
	case '$':
		return t.lineEnd(), false, true
	case '|':
		return min(t.lineStart()+c.times()-1, t.lineEnd()), false, true
	case 'w', 'W', 'b', 'B', 'e', 'E':
		to = t.cursor
		for range c.times() {
			to = max(t.wordMotion(to, c.key), 0)
		}
		return to, unicode.ToLower(c.key) == 'e', true
	case 'f', 'F', 't', 'T':
		v.lastFind = c
		return t.findCharacter(c, false)
	case ';', ',':
		again := v.lastFind
		again.count = c.count
		if c.key == ',' {
			again.key = swapCase(again.key) // f and F, like t and T, search in opposite directions
		}
		return t.findCharacter(again, true)
	case '%':
		to, ok = t.matchingBracket()
		return to, true, ok
	}
	return 0, false, false
}

// findCharacter implements the motions f, F, t and T, which search the current line for c.argument.
// repeated is set for ; and , so that a t or T does not find the character that it has already
// stopped next to.
func (t *viText) findCharacter(c viCommand, repeated bool) (to int, inclusive, ok bool) {
	step, wanted := 1, string(c.argument)
	if unicode.IsUpper(c.key) {
		step = -1
	}
	stopsBefore := unicode.ToLower(c.key) == 't'

	to = t.cursor
	if repeated && stopsBefore {
		to += step
	}
	for range c.times() {
		to = t.skip(to+step, step, func(c string) bool { return c != wanted && isInLine(c) })
		if t.at(to) != wanted {
			return 0, false, false
		}
	}
	if stopsBefore {
		to -= step
	}
	return to, step > 0, true
}

// brackets has each opening bracket at an even index, followed by its closing bracket.
const brackets = "()[]{}"

// matchingBracket returns the position of the partner of the first bracket at or after the cursor.
func (t *viText) matchingBracket() (position int, ok bool) {
	from := t.skip(t.cursor, 1, func(c string) bool { return !strings.Contains(brackets, c) })
	if t.at(from) == "" {
		return 0, false
	}
	i := strings.Index(brackets, t.at(from))
	if i%2 == 0 {
		return t.findUnmatched(from+1, 1, i+1)
	}
	return t.findUnmatched(from-1, -1, i-1)
}

// findUnmatched searches in the direction step for the bracket brackets[i], and skips nested pairs
// of that kind. The search includes the position from.
func (t *viText) findUnmatched(from, step, i int) (position int, ok bool) {
	depth := 1
	position = t.skip(from, step, func(c string) bool {
		switch c {
		case string(brackets[i]):
			depth--
		case string(brackets[i^1]): // the other bracket of the pair
			depth++
		}
		return depth > 0
	})
	return position, depth == 0
}

// selection returns the positions that an operator applies to, from first (inclusive) to last (exclusive).
func (v *viState) selection(t *viText, c viCommand) (first, last int, ok bool) {
	switch {
	case c.key == c.operator: // the whole line; dd also removes a line break
		first, last = t.lineStart(), t.lineEnd()
		if c.key == 'd' && last < len(t.clusters) {
			last++
		} else if c.key == 'd' && first > 0 {
			first--
		}
		return first, last, true
	case c.key == 'i', c.key == 'a':
		return t.textObject(c.argument, c.key == 'a')
	case c.operator == 'c' && unicode.ToLower(c.key) == 'w' && !isBlank(t.at(t.cursor)):
		// Unlike dw, cw leaves the blanks after the word.
		last = t.cursor
		for range c.times() {
			last = t.skipRun(t.skip(last, 1, isBlank), 1, c.key == 'W')
		}
		return t.cursor, last, true
	}

	to, inclusive, ok := v.motion(t, c)
	first, last = min(t.cursor, to), max(t.cursor, to)
	if inclusive {
		last = min(last+1, len(t.clusters))
	}
	return first, last, ok
}

// textObject returns the range of the word, the quoted text or the text in brackets at the cursor.
// kind is the key after i or a. If around is set, as it is for a, the range includes the quotes,
// the brackets, or the blanks beside the word.
func (t *viText) textObject(kind rune, around bool) (first, last int, ok bool) {
	if kind == 'w' || kind == 'W' {
		return t.wordObject(kind == 'W', around)
	}
	opening, closing, ok := t.delimiters(kind)
	if around {
		return opening, closing + 1, ok
	}
	return opening + 1, closing, ok
}

// wordObject is textObject for words. With around, a word includes the blanks after it, or else the
// blanks before it, and a run of blanks includes the next word.
func (t *viText) wordObject(big, around bool) (first, last int, ok bool) {
	if t.at(t.cursor) == "" {
		return 0, 0, false
	}
	first, last = t.skipRun(t.cursor, -1, big)+1, t.skipRun(t.cursor, 1, big)
	switch {
	case !around:
	case isBlank(t.at(t.cursor)) || isBlank(t.at(last)):
		last = t.skipRun(last, 1, big)
	default:
		first = t.skip(first-1, -1, isBlank) + 1
	}
	return first, last, true
}

// delimiters returns the positions of the brackets around the cursor, or of the quotes around or after it.
func (t *viText) delimiters(kind rune) (opening, closing int, ok bool) {
	if strings.ContainsRune(brackets, kind) {
		i := strings.IndexRune(brackets, kind) &^ 1 // the index of the opening bracket
		from := t.cursor
		if t.at(from) == string(brackets[i+1]) {
			from--
		}
		opening, opened := t.findUnmatched(from, -1, i)
		closing, closed := t.findUnmatched(opening+1, 1, i+1)
		return opening, closing, opened && closed
	}

	if kind != '"' && kind != '\'' {
		return 0, 0, false
	}

	// An opening quote looks like a closing one, so pair the quotes from the start of the text, and
	// take the first pair that does not end before the cursor.
	isNoQuote := func(c string) bool { return c != string(kind) }
	for closing = -1; closing < t.cursor; {
		opening = t.skip(closing+1, 1, isNoQuote)
		closing = t.skip(opening+1, 1, isNoQuote)
	}
	return opening, closing, closing < len(t.clusters)
}
