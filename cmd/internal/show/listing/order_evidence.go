package listing

import (
	"bytes"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"kvsh/cmd/internal/query/advice"
	"kvsh/cmd/internal/query/search"
	"kvsh/format/field"
)

// --sort orders values such as 1/31/2026, $20 and 16a as text, which may or may not be the order
// that the user meant. The sort fails if its result is probably wrong (see order_warnings.go). This
// file examines the texts themselves to tell whether it is.

// These limits keep the memory of a textEvidence small.
const (
	maxEvidenceTexts  = 1000
	maxEvidenceLength = 64 // in bytes
)

// A textEvidence holds the distinct texts of one sorted field. The zero textEvidence is empty.
type textEvidence struct {
	texts map[string]bool

	// isPartial means that some texts are missing. The others can still show that the order is
	// wrong, but cannot prove that it is right.
	isPartial bool
}

// add records a value that sorts as text. It gives up at the first array, or when it reaches a
// limit.
func (e *textEvidence) add(v field.Value) {
	if e.isPartial {
		return
	}
	isOverLimit := len(e.texts) == maxEvidenceTexts || len(v.Raw) > maxEvidenceLength
	if isOverLimit || bytes.HasPrefix(v.Raw, []byte("[")) {
		e.isPartial = true
		return
	}

	if e.texts == nil {
		e.texts = map[string]bool{}
	}
	// Look the text up first, because an assignment would copy it even if it is known.
	text := v.Text()
	if !e.texts[string(text)] {
		e.texts[string(text)] = true
	}
}

// provesOrder reports whether the order as text is certainly right. It is if the texts are all
// equal, or are dates that happen to be in order, as 1/15/26 and 2/20/26 are. If both the day and
// the month could come first, the dates must be in order either way.
func (e *textEvidence) provesOrder() bool {
	if e.isPartial {
		return false
	}
	if len(e.texts) == 1 {
		return true
	}

	texts := slices.Sorted(maps.Keys(e.texts))
	areDates := false
	for _, layout := range []string{"1/2/06", "1/2/2006", "2/1/06", "2/1/2006", "2.1.2006"} {
		dates, ok := parseDates(layout, texts)
		if !ok {
			continue
		}
		if !slices.IsSortedFunc(dates, time.Time.Compare) {
			return false
		}
		areDates = true
	}
	return areDates
}

// parseDates parses the texts, and reports whether all of them have the layout.
func parseDates(layout string, texts []string) (dates []time.Time, ok bool) {
	for _, text := range texts {
		date, err := time.Parse(layout, text)
		if err != nil {
			return nil, false
		}
		dates = append(dates, date)
	}
	return dates, true
}

// version matches the numbers of a version, as in 1.10.0, v1.10 and 1.10.0-rc1.
var version = search.Lazy(`^[v^~]?(\d+(?:\.\d+)+)(?:[-+]|$)`)

// versions returns the numbers of each text that is a version, in the order of the texts. An IP
// address does not count.
func (e *textEvidence) versions() (all [][]int) {
	for _, text := range slices.Sorted(maps.Keys(e.texts)) {
		match := version().FindStringSubmatch(text)
		if match == nil || !advice.IsVersion([]byte(text)) {
			continue
		}
		var numbers []int
		for part := range strings.SplitSeq(match[1], ".") {
			n, _ := strconv.Atoi(part) // A number that is too large becomes the largest int.
			numbers = append(numbers, n)
		}
		all = append(all, numbers)
	}
	return all
}

// hasSignsOrMixedUnits reports whether amounts can be out of order even if their digits line up, as
// -$10 and -$20 are, or $2M and $9K.
func (e *textEvidence) hasSignsOrMixedUnits() bool {
	units := map[string]bool{}
	for text := range e.texts {
		a, ok := parseAmount(text)
		if !ok {
			continue
		}
		if a.isNegative() {
			return true
		}
		// The letters at the end of 1.2.3-alpha or 10-12 Main St are no unit.
		if a.hasPlainNumber() {
			units[a.unit] = true
		}
	}
	return len(units) > 1
}

// An amount is a text such as -$1,200.50K, split into "-$", "1,200.50" and "K".
type amount struct {
	prefix string // everything before the first digit
	number string
	unit   string // the letters at the end
}

// parseAmount splits a text that looks like an amount, a date or a version.
func parseAmount(text string) (a amount, ok bool) {
	firstDigit := strings.IndexFunc(text, unicode.IsDigit)
	if firstDigit < 0 || !field.Misorders([]byte(text)) {
		return amount{}, false
	}
	unitStart := len(strings.TrimRightFunc(text, unicode.IsLetter))
	return amount{
		prefix: text[:firstDigit],
		number: strings.TrimSpace(text[firstDigit:unitStart]),
		unit:   text[unitStart:],
	}, true
}

// isNegative reports whether a has a minus sign, or a parenthesis as in the accountant's ($20).
func (a amount) isNegative() bool { return strings.ContainsAny(a.prefix, "-(") }

func (a amount) hasPlainNumber() bool {
	return hasOnlyDigitsAndSeparators(a.number) && strings.Count(a.number, ".") <= 1
}

func hasOnlyDigitsAndSeparators(text string) bool { return strings.Trim(text, "0123456789,.") == "" }

// areAllAbove reports whether every text that has a digit would certainly be greater than number,
// if it were read as a number. For example, 16a is above 3.
func (e *textEvidence) areAllAbove(number *field.SortKey) bool {
	if e.isPartial {
		return false
	}
	for text := range e.texts {
		if !strings.ContainsFunc(text, unicode.IsDigit) {
			continue
		}
		least, ok := lowerBound(text)
		if !ok || least.Compare(number, field.Ascending) <= 0 {
			return false
		}
	}
	return true
}

// houseNumberLetters may follow a number without changing its scale, as in the house number 16a.
// Any other letter could be a unit that makes the number smaller, as in 500g.
const houseNumberLetters = "ab"

// lowerBound returns the least number that a text can stand for, if that is known. The bound is the
// integer before the first comma, which may be a decimal comma or separate thousands:
//
//	13,5 is at least 13    1,200 is at least 1    16a is at least 16    500g is unknown
func lowerBound(text string) (least field.SortKey, ok bool) {
	text = strings.TrimRight(text, houseNumberLetters)
	integer, afterComma, _ := strings.Cut(text, ",")

	// With 31 bits, the number fits into an int on every platform.
	n, err := strconv.ParseUint(integer, 10, 31)
	if err != nil || !hasOnlyDigitsAndSeparators(afterComma) {
		return field.SortKey{}, false
	}
	return field.IntSortKey(int(n)), true
}
