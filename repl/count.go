package repl

import "strings"

// A count is a number that the user types before a command, by holding Alt. Readline calls it the
// numeric argument. For example, Alt-3 Ctrl-D deletes three characters, and Alt-minus Alt-D kills
// the previous word instead of the next. The zero value means that no count was typed.
type count struct {
	n       int // from -maxViCount to maxViCount
	isTyped bool
}

// or returns the number that was typed, or else a default.
func (c count) or(otherwise int) int {
	if c.isTyped {
		return c.n
	}
	return otherwise
}

// times returns how often a command runs: the absolute value of the count, or 1 if none was typed.
func (c count) times() int { return max(c.or(1), -c.or(1)) }

func (c count) isNegative() bool { return c.n < 0 }

// repeated returns an action that runs step as often as its count says.
func repeated(step action) action {
	return func(c count) bool { return repeat(c.times(), func() bool { return step(count{}) }) }
}

// reversed returns an action that runs a with the sign of its count changed.
func reversed(a action) action {
	return func(c count) bool { return a(count{n: -c.or(1), isTyped: true}) }
}

// opposites returns two repeated actions, each of which becomes the other with a negative count.
func opposites(step, stepBack action) (forward, backward action) {
	forward = func(c count) bool {
		if c.isNegative() {
			return repeated(stepBack)(c)
		}
		return repeated(step)(c)
	}
	return forward, reversed(forward)
}

// startsCount reports whether a key is Alt and a digit or a minus sign.
func startsCount(key rune) bool { return key == keyAlt+'-' || isDigit(key-keyAlt) }

func isDigit(key rune) bool { return key >= '0' && key <= '9' }

// readCount shows typed, the beginning of a count, and waits for the next key. A digit, with or
// without Alt, extends the count. Any other key is run with it.
func (e *lineEditor) readCount(typed string) {
	e.message = "(arg: " + typed + ")"
	e.awaited = awaitedKey{use: func(key rune) bool {
		if isDigit(key - keyAlt) {
			key -= keyAlt
		}
		if isDigit(key) {
			e.readCount(typed + string(key))
			return true
		}

		// Drop leading zeros, because parseCount follows vi, where a count cannot begin with 0.
		digits, isNegative := strings.CutPrefix(typed, "-")
		n, _ := parseCount([]rune(strings.TrimLeft(digits, "0")))
		if isNegative {
			n = -max(n, 1) // a minus sign alone means -1
		}
		return e.runKey(key, count{n: n, isTyped: true})
	}}
}
