package setting

import (
	"strconv"
	"strings"
	"testing"
)

// ParseAcks accepts only digits, and returns the number that they spell.
func FuzzParseAcks(f *testing.F) {
	for _, text := range []string{"0", "2", "007", "", "-1", "+1", "1.5", "all", "99999999999999999999"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		n, err := ParseAcks(text)
		isRight := text != "" && strings.TrimLeft(strconv.Itoa(n), "0") == strings.TrimLeft(text, "0") && n >= 0
		if (err == nil) != isRight {
			t.Errorf("ParseAcks(%q) = %d, %v", text, n, err)
		}
	})
}
