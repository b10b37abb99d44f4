package notation

import (
	"bytes"
	"testing"
)

func TestPlainNumbers(t *testing.T) {
	for cell, want := range map[string]string{
		"$1,200.50":     "1200.50",
		"-1.200,50 €":   "-1200.50",
		"($20)":         "-20",
		"$0.50":         "0.50",
		"1.200 €":       "1.200 1200",
		"1,200":         "1200",
		"13,5":          "13.5",
		"USD5":          "5",
		"Rs.10":         "10 10",
		"$10.00 USD":    "10.00",
		"$5 (USD)":      "5",
		"(20 USD)":      "-20",
		"Rs. 1,200 INR": "1200",
		"($10 USD)":     "-10",
		"US$ 1,200":     "1200",
		"100 zł":        "100",
		"5%":            "",
		"10 kg":         "",
		"A5":            "",
		"USD":           "",
		"":              "",
		"2026-Q1":       "",
		"200 OK":        "",
		"1,2,3":         "",
		"+34 600 1234":  "",
	} {
		if got := bytes.Join(PlainNumbers([]byte(cell)), []byte(" ")); string(got) != want {
			t.Errorf("PlainNumbers(%q) = %q, want %q", cell, got, want)
		}
	}
}
