package search

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"kvsh/scripts/search"
)

// letters include characters with a third case of another length, and pairs whose cases differ in several bits.
var letters = []string{
	"a", "A", "b", "k", "K", "\u212a", "s", "S", "\u017f", "ß", "\u1e9e", "é", "É", "р", "Р", "σ", "ς", "Σ", "ÿ", "Ÿ", "i", "İ",
	"@", "`", "1", " ", "\n", "\ufffd",
}

func drawExpression(r *rand.Rand, depth int) string {
	letter := func() string { return letters[r.IntN(len(letters))] }
	if depth == 0 {
		return letter()
	}
	a, b := drawExpression(r, depth-1), drawExpression(r, r.IntN(depth))
	forms := []string{
		a + b, a + b, a + b, a + letter(), a + "|" + b, "(" + a + "|" + b + ")", "(?i:" + a + ")", "(?:" + a + ")?" + b, "(" + a + ")+",
		a + "(" + b + ")*", "(" + a + "){2}", "[" + letter() + letter() + "]" + a, a + "." + b, `\b` + a, "^" + a, a + "$", a + `\d`,
	}
	return forms[r.IntN(len(forms))]
}

func TestLawPrefilterFindsWhatRegexpFinds(t *testing.T) {
	pieces := append([]string{"\xff", "\xc5", "\xe2\x84", "--------"}, letters...)
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		for range 200 {
			expression := []string{"", "(?i)"}[r.IntN(2)] + drawExpression(r, r.IntN(4))
			re := regexp.MustCompile(expression)
			find := NewSearch(t.Context(), re)
			own := strings.Split(expression+strings.ToUpper(expression), "")
			for range 50 {
				var text []byte
				for range r.IntN(12) {
					from := [][]string{pieces, own}[r.IntN(2)]
					text = append(text, from[r.IntN(len(from))]...)
				}
				want := re.Match(text)
				if got := find.Match(text); got != want || (want && !find.MayMatch(text)) {
					t.Fatalf("%q in %q: Match = %v, MayMatch = %v, want a match: %v", expression, text, got, find.MayMatch(text), want)
				}
			}
		}
	})
}

func TestPrefilterRulesOutOtherTexts(t *testing.T) {
	for _, expression := range []string{`(?i)edsger`, `Oslo|Omsk|Rome`, `(?i)привет`, `\d+ (items|boxes)`, `(?i)colou?r\b`} {
		if NewSearch(t.Context(), regexp.MustCompile(expression)).MayMatch([]byte(`{"name":"Ada 12","city":"Москва"}`)) {
			t.Errorf("the prefilter of %s does not rule out a text that has none of its words", expression)
		}
	}
}
