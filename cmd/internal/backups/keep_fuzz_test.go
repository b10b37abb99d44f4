package backups

import (
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// FuzzKeep compares ParseKeep with the grammar of --keep as a regular expression.
func FuzzKeep(f *testing.F) {
	grammar, number := regexp.MustCompile(`^(0*[1-9]\d*(mo|[hdwmy])?,)+$`), regexp.MustCompile(`[1-9]\d*`)
	mayOverflow := regexp.MustCompile(`\d{10}`)
	f.Add("3,24h,7d,4w,6mo,1y")
	f.Add("0d,,mo")
	f.Fuzz(func(t *testing.T, text string) {
		rules, err := ParseKeep(text)
		isValid := grammar.MatchString(text + ",")
		if err != nil {
			if isValid && !mayOverflow.MatchString(text) {
				t.Fatalf("ParseKeep(%q) = %v, want no error", text, err)
			}
			return
		}
		var counts []string
		for _, rule := range rules {
			counts = append(counts, strconv.Itoa(rule.count))
		}
		if want := number.FindAllString(text, -1); !isValid || !slices.Equal(counts, want) {
			t.Fatalf("ParseKeep(%q) has the counts %v, want %v; valid: %v", text, counts, want, isValid)
		}
	})
}
