package field

import (
	"bytes"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
)

// The command edit can pass values through another program. If that program reads JSON numbers as
// float64, as jq 1.6 does, it silently corrupts long IDs: 9007199254740993 comes back as
// 9007199254740992. This file detects that, so that edit can refuse the result.
//
// The program may also have changed, moved or removed fields on purpose, so numbers cannot be
// compared by their position. They are counted instead. An integer was rounded if it occurs less
// often after the change, while another number with the same float64 occurs more often, and that
// number is written as programs print the float64.

// A Rounding is an integer that was replaced by the nearest float64, which is a different number.
type Rounding struct {
	Index    int    // the index of the value that holds New
	Old, New string // the number as it was written before and after
}

// FindRounding compares values before and after a change, and returns an integer that was rounded. Other numbers do not
// count: sqlite3 prints the float64 19.99 as 19.989999999999998436, and nothing is lost when jq shortens that. It ignores
// values that are not JSON or a sequence of JSON texts.
func FindRounding(before, after [][]byte) (Rounding, bool) {
	// Only an integer of more than floatDigits digits can be rounded. Most values have none.
	atRisk := make(map[float64]bool)
	for n := range numbersIn(before) {
		if n.point > floatDigits && isInteger(string(n.text)) {
			atRisk[n.nearest()] = true
		}
	}
	if len(atRisk) == 0 {
		return Rounding{}, false
	}

	// First count the numbers of each value and member name separately.
	old, current := occurrences(before, atRisk), occurrences(after, atRisk)
	if r, ok := matchRounded(old, current, func(o occurrence) location { return o.location }); ok {
		return r, true
	}

	// The program may also have renamed the field, or moved it to another value, so count all
	// numbers together.
	return matchRounded(old, current, func(occurrence) location { return location{} })
}

// isInteger reports whether a number is written without a fraction and an exponent.
func isInteger(number string) bool { return !strings.ContainsAny(number, ".eE") }

// A location says roughly where a number is: in which value, and after which member name.
type location struct {
	index int
	name  string
}

// An occurrence is a number at a location.
type occurrence struct {
	location
	text, canonical string
	float           float64
	quoted          bool
}

// isPrintedFloat reports whether o is written as programs print its float64: with the fewest digits
// that identify it, with 17 digits, or exactly. Any other number is assumed to be deliberate.
func (o occurrence) isPrintedFloat() bool {
	return slices.Contains([]string{
		canonical(strconv.FormatFloat(o.float, 'e', -1, 64)),
		canonical(strconv.FormatFloat(o.float, 'e', 16, 64)),
		canonical(strconv.FormatFloat(o.float, 'f', 0, 64)),
	}, o.canonical)
}

// occurrences returns the numbers in the values whose nearest float64 is in wanted.
func occurrences(values [][]byte, wanted map[float64]bool) (all []occurrence) {
	for n := range numbersIn(values) {
		x := n.nearest()
		if wanted[x] {
			all = append(all, occurrence{location{n.index, string(n.name)}, string(n.text), string(n.appendCanonical(nil)), x, n.quoted})
		}
	}
	return all
}

// matchRounded looks for an integer that has become rarer, while another number with the same
// float64 has become more frequent. Occurrences are counted together if scope maps them to the same
// location.
func matchRounded(before, after []occurrence, scope func(occurrence) location) (Rounding, bool) {
	// Count how many occurrences each exact number has gained or lost.
	type exact struct {
		location
		canonical string
	}
	gained := make(map[exact]int)
	for _, o := range before {
		gained[exact{scope(o), o.canonical}]--
	}
	for _, o := range after {
		gained[exact{scope(o), o.canonical}]++
	}

	// For each float64, pick an integer that has lost occurrences, preferably one outside a string.
	type approximate struct {
		location
		float float64
	}
	lost := make(map[approximate]occurrence)
	for _, o := range before {
		at := approximate{scope(o), o.float}
		other, ok := lost[at]
		becameRarer := gained[exact{scope(o), o.canonical}] < 0
		isBestExample := !ok || other.quoted
		if becameRarer && isInteger(o.text) && isBestExample {
			lost[at] = o
		}
	}

	// Look for a number that has taken the place of such an integer.
	for _, o := range after {
		old, ok := lost[approximate{scope(o), o.float}]
		becameCommoner := gained[exact{scope(o), o.canonical}] > 0
		isDeliberate := old.quoted && o.quoted // programs do not round strings
		if ok && becameCommoner && !isDeliberate && o.isPrintedFloat() {
			return Rounding{o.index, old.text, o.text}, true
		}
	}
	return Rounding{}, false
}

// A jsonNumber is a number in a JSON text, or a string that holds one.
type jsonNumber struct {
	decimal
	index  int    // the index of the value that holds the number
	name   []byte // the last member name before the number
	quoted bool
}

// nearest returns the nearest finite float64, which is what jq makes of a number that is too large.
func (n *jsonNumber) nearest() float64 {
	return max(-math.MaxFloat64, min(n.float(), math.MaxFloat64))
}

// numbersIn yields the numbers in the values, including strings that hold a number. It skips values
// that are not JSON. The jsonNumber is reused, so the caller must not keep the pointer.
func numbersIn(values [][]byte) iter.Seq[*jsonNumber] {
	return func(yield func(*jsonNumber) bool) {
		for index, text := range values {
			text = trimByteOrderMark(text)
			if !isJSONSequence(text) {
				text = withoutNonFinite(text)
				if !isJSONSequence(text) {
					continue
				}
			}

			// The text is valid, so it is enough to pick out its strings and numbers.
			n := jsonNumber{index: index}
			for i, end := 0, 0; i < len(text); i = end {
				var token []byte
				switch c := text[i]; {
				case c == '"':
					end = stringEnd(text, i)
					token, n.quoted = text[i+1:end-1], true
					if after(text, skip(text, end), ':') > 0 {
						// A string before a colon is a member name.
						n.name, token = token, nil
					}
				case c == '-' || isDigit(c):
					end = numberEnd(text, i)
					token, n.quoted = text[i:end], false
				default:
					end = i + 1
				}
				if n.parse(token) && !yield(&n) {
					return
				}
			}
		}
	}
}

// withoutNonFinite replaces NaN and Infinity with null. They are not JSON, but Python writes them
// and jq reads them.
func withoutNonFinite(text []byte) []byte {
	for _, word := range [...]string{"NaN", "-Infinity", "Infinity"} {
		if bytes.Contains(text, []byte(word)) { // ReplaceAll would copy every plain value.
			text = bytes.ReplaceAll(text, []byte(word), []byte("null"))
		}
	}
	return text
}

// isJSONSequence reports whether text consists of JSON values, as the input and the output of jq do.
func isJSONSequence(text []byte) bool {
	r := reader{text: text}
	for i := skip(text, 0); i < len(text); i = skip(text, i) {
		i = r.readValue(i, nil, 0)
		if i < 0 {
			return false
		}
	}
	return true
}
