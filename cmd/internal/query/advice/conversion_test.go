package advice

import (
	"regexp"
	"testing"

	"kvsh/format/field"
)

func TestConversionHintNamesTheFlag(t *testing.T) {
	flag := regexp.MustCompile(`--\w+`)
	for want, texts := range map[string][]string{
		"--decimal": {"1,200", "1,200.50", "1.200,50", "13,5", "1 200,50", "1\u202f200,50\u00a0€", "1'200.50", "$5", "-£5.10", "($1,200.50)", "  1,200 ", "12%", "EUR 5", "1 200 zł", "80,00-", "- $20.00", "+ $1,150.00", "12,04,350", "$.50", "1'200.- CHF"},
		"--dates":   {"3/15/2026", "3/15/26", "15.03.2026", "15-03-2026", " 3/15/2026 1:10 PM", "15-Mar-26", "March 15, 2026", "2026/3/5"},
		"":          {"1200", " 1.200", "2026-03-15", "1.10.0", "192.168.100.200", "9:30", "12 kg", "+34 600 123 456", "NA"},
	} {
		for _, text := range texts {
			if hint := ConversionHint(field.Tally{Text: text}, Database); flag.FindString(hint) != want {
				t.Errorf("ConversionHint(%q) = %q, want the flag %q", text, hint, want)
			}
		}
	}
}
