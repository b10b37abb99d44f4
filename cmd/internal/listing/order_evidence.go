package listing

import (
	"bytes"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"kvsh/format/field"
)

// textEvidence holds the distinct texts of a sorted field. They can show whether a questionable order is right, and so whether -q may
// hide the notice about it.
type textEvidence struct {
	texts     map[string]bool
	isPartial bool // some texts are missing, so the others cannot prove that the order is right
}

func (e *textEvidence) add(v field.Value) {
	const maxTexts, maxLength = 1000, 64
	if e.isPartial {
		return
	}
	if len(e.texts) == maxTexts || len(v.Raw) > maxLength || bytes.HasPrefix(v.Raw, []byte("[")) {
		e.isPartial = true
		return
	}
	if e.texts == nil {
		e.texts = map[string]bool{}
	}
	if text := v.Text(); !e.texts[string(text)] { // unlike an assignment, a lookup does not copy the text
		e.texts[string(text)] = true
	}
}

// provesOrder reports whether the texts are all equal, or are dates whose order as text is also their order in time. If both the
// day and the month could come first, that must hold for both readings.
func (e *textEvidence) provesOrder() bool {
	if e.isPartial {
		return false
	}
	texts := slices.Sorted(maps.Keys(e.texts))
	areDates := false
	for _, layout := range []string{"1/2/06", "1/2/2006", "2/1/06", "2/1/2006", "2.1.2006"} {
		if dates, ok := parseDates(layout, texts); ok {
			if !slices.IsSortedFunc(dates, time.Time.Compare) {
				return false
			}
			areDates = true
		}
	}
	return areDates || len(texts) == 1
}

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

// hasSignsOrMixedUnits reports whether amounts can be out of order even if their digits line up, like -$10 and -$20, or $2M and $9K.
func (e *textEvidence) hasSignsOrMixedUnits() bool {
	units := map[string]bool{}
	for text := range e.texts {
		if !field.Misorders([]byte(text)) {
			continue
		}
		if prefix := text[:strings.IndexFunc(text, unicode.IsDigit)]; strings.ContainsAny(prefix, "-(") {
			return true
		}
		amount := strings.TrimRightFunc(text, unicode.IsLetter)
		number := strings.TrimSpace(amount[strings.IndexFunc(amount, unicode.IsDigit):])
		isNumber := strings.Trim(number, "0123456789,.") == "" && strings.Count(number, ".") <= 1
		if isNumber { // The letters in 1.2.3-alpha or 10-12 Main St are no unit.
			units[text[len(amount):]] = true
		}
	}
	return len(units) > 1
}

// areAllAbove reports whether every text with a digit stands for more than a number. It can tell only for texts such as 13,5, 1,200
// and 16a, which are at least as large as their leading digits. A unit, as in 500g, could make them smaller.
func (e *textEvidence) areAllAbove(number *field.SortKey) bool {
	for text := range e.texts {
		if !strings.ContainsFunc(text, unicode.IsDigit) {
			continue
		}
		leading, rest, _ := strings.Cut(strings.TrimRight(text, "ab"), ",")
		n, err := strconv.ParseUint(leading, 10, 31)
		least := field.IntSortKey(int(n))
		if err != nil || strings.Trim(rest, "0123456789,.") != "" || least.Compare(number, field.Ascending) <= 0 {
			return false
		}
	}
	return !e.isPartial
}
