package field

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// A Tally counts values that the user should hear about, and keeps the most alarming as an
// example: the first unreadable value, or else the first that looks numeric, or else the first.
type Tally struct {
	N         int64
	Key, Text string // of the example; cut off if they are long

	IsUnreadable bool // see Value.IsUnreadable; Text is then the whole value

	// IsFigure means that the example looks numeric. It is probably a number or a time, such as
	// 13,5 or $90, rather than a placeholder such as NA.
	IsFigure bool
}

// Add counts a value of the given key.
func (t *Tally) Add(key string, v Value) {
	isFirstNumeric := !t.MayHoldNumbers() && looksNumeric(v.Text())
	if t.prefers(v.IsUnreadable(), isFirstNumeric) {
		text := v.Text()
		t.IsUnreadable, t.IsFigure = v.IsUnreadable(), looksNumeric(text)
		t.Key = strings.Clone(key[:min(len(key), maxTextLength)])
		t.Text = string(text[:min(len(text), maxTextLength)])
	}
	t.N++
}

// Merge adds the tally of later values.
func (t *Tally) Merge(later Tally) {
	total := t.N + later.N
	if t.prefers(later.IsUnreadable, later.IsFigure) {
		*t = later
	}
	t.N = total
}

// prefers reports whether a later value makes a better example.
func (t *Tally) prefers(isUnreadable, isNumeric bool) bool {
	switch {
	case isUnreadable:
		return !t.IsUnreadable
	case isNumeric:
		return !t.MayHoldNumbers()
	}
	return t.N == 0
}

// MayHoldNumbers reports whether any of the values looks numeric, or is unreadable and so could
// contain a number.
func (t *Tally) MayHoldNumbers() bool { return t.IsFigure || t.IsUnreadable }

// looksNumeric reports whether text has a digit, and no more letters than a unit or a month needs:
// 13,5, $90, 12 kg or 9/2/2026.
func looksNumeric(text []byte) bool {
	const maxLetters = 3
	letters, hasDigit := 0, false
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		hasDigit = hasDigit || isDigit(text[0])
		if unicode.IsLetter(r) {
			letters++
		}
		if letters > maxLetters {
			return false
		}
		text = text[size:]
	}
	return hasDigit
}

// A Mix counts the values of each class that is not empty.
type Mix [EmptyClass]Tally

// Except returns the total of all classes but one.
func (m *Mix) Except(class Class) (others Tally) {
	for c, t := range m {
		if Class(c) != class {
			others.Merge(t)
		}
	}
	return others
}

// Commonest returns the class that most values have.
func (m *Mix) Commonest() (class Class) {
	for c, t := range m {
		if t.N > m[class].N {
			class = Class(c)
		}
	}
	return class
}
