package times

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"kvsh/cmd/internal/message/exit"
)

// CheckMinutes returns an error if the m at the end of a duration may well stand for months, as in
// 6m or 1y6m. It is for a duration beyond which data is removed. A multiple of five, such as 30m, is
// the usual way to write minutes, and is accepted. d is the value of text.
func CheckMinutes(text string, d time.Duration) error {
	before, minutes := finalMinutes(text)
	isOddNumber := IsOnlyMinutes(text) && d%(5*time.Minute) != 0
	followsYears := minutes > 0 && strings.HasSuffix(before, "y")
	if !isOddNumber && !followsYears {
		return nil
	}

	asMonths := text + "o"
	if minutes != math.Trunc(minutes) {
		// Months must be whole numbers. One month counts as 30 days.
		asMonths = fmt.Sprintf("%s%.0fd", before, minutes*30)
	}
	return exit.Usagef("the m in %s could mean months or minutes", text).
		WithHint(fmt.Sprintf("write %s for months, or %s%.0fs for minutes", asMonths, before, minutes*60))
}

// IsOnlyMinutes reports whether a duration is a positive number of minutes, written like 6m.
func IsOnlyMinutes(text string) bool {
	before, minutes := finalMinutes(text)
	return before == "" && minutes > 0
}

// finalMinutes splits a duration that ends in minutes, such as 6m or 1y6m, into the text before
// that number and the number. minutes is 0 if the duration ends in another unit.
func finalMinutes(text string) (before string, minutes float64) {
	number, ok := strings.CutSuffix(text, "m")
	if !ok {
		return text, 0
	}
	before = strings.TrimRight(number, "0123456789.")
	minutes, _ = strconv.ParseFloat(number[len(before):], 64)
	return before, minutes
}
