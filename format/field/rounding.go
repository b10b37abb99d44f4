package field

import (
	"bytes"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A Rounding is an integer that was replaced by the nearest float64, which is a different number. Programs that read all
// JSON numbers as float64, such as jq 1.6, do this to long IDs.
type Rounding struct {
	Index    int // of the new value
	Old, New string
}

// FindRounding compares values before and after a change, and returns an integer that was rounded. Other numbers do not
// count: sqlite3 prints the float64 19.99 as 19.989999999999998436, and nothing is lost when jq shortens that. It ignores
// values that are not JSON or a sequence of JSON texts.
func FindRounding(before, after [][]byte) (Rounding, bool) {
	atRisk := make(map[float64]bool)
	for n := range numbersIn(before) {
		if n.point > floatDigits && isInteger(string(n.text)) {
			atRisk[n.nearest()] = true
		}
	}
	if len(atRisk) == 0 {
		return Rounding{}, false
	}
	old, current := occurrences(before, atRisk), occurrences(after, atRisk)
	if r, ok := matchRounded(old, current, func(o occurrence) location { return o.location }); ok {
		return r, true
	}
	// The program may also have renamed the field, or moved it to another value.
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

// isPrintedFloat reports whether o is its float64 as programs print it: with the fewest digits, with 17, or exactly. Any
// other number was computed on purpose.
func (o occurrence) isPrintedFloat() bool {
	return slices.Contains([]string{
		canonical(strconv.FormatFloat(o.float, 'e', -1, 64)),
		canonical(strconv.FormatFloat(o.float, 'e', 16, 64)),
		canonical(strconv.FormatFloat(o.float, 'f', 0, 64)),
	}, o.canonical)
}

func occurrences(values [][]byte, wanted map[float64]bool) (all []occurrence) {
	for n := range numbersIn(values) {
		x := n.nearest()
		if wanted[x] {
			all = append(all, occurrence{location{n.index, string(n.name)}, string(n.text), string(n.appendCanonical(nil)), x, n.quoted})
		}
	}
	return all
}

// matchRounded looks for a number that has become rarer in a scope, while another with the same float64 has become
// more frequent there.
func matchRounded(before, after []occurrence, scope func(occurrence) location) (Rounding, bool) {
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
	index  int    // of the value
	name   []byte // the last member name before the number
	quoted bool
}

// nearest returns the nearest finite float64, which is what jq makes of a number that is too large.
func (n *jsonNumber) nearest() float64 {
	return max(-math.MaxFloat64, min(n.float(), math.MaxFloat64))
}

// numbersIn yields the numbers of the values that are JSON. Each is valid until the next.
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
			n := jsonNumber{index: index}
			for i, end := 0, 0; i < len(text); i = end {
				var token []byte
				switch c := text[i]; {
				case c == '"':
					end = stringEnd(text, i)
					token, n.quoted = text[i+1:end-1], true
					if after(text, skip(text, end), ':') > 0 {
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
