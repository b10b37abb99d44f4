package setting

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"kvsh/engine"
)

// Forever is the longest time span. As a value of Keep it keeps all history.
const Forever = time.Duration(math.MaxInt64)

const day = 24 * time.Hour

// keepForever is how users write Forever. It is stored as an ordinary duration; see Stored.
const keepForever = "forever"

// ParseSpan parses a time span such as 90s, 1h30m, 7d, 6mo or 1w2d12h. A span consists of these
// parts, in this order, and needs at least one of them:
//
//   - whole numbers of years (y, 365 days), months (mo, 30 days), weeks (w) and days (d, 24 hours)
//   - a remainder in the syntax of time.ParseDuration, without a sign
//
// It returns engine.ErrInvalid for anything else, and for a span that is longer than Forever.
// time.ParseDuration alone would not do, because its largest unit is the hour.
func ParseSpan(text string) (time.Duration, error) {
	bad := engine.Errorf(engine.ErrInvalid, "%q is not a time span like 12h or 7d, up to %dd", text, Forever/day)

	total, rest := time.Duration(0), text
	for _, unit := range []struct {
		suffix string
		length time.Duration
	}{{"y", 365 * day}, {"mo", 30 * day}, {"w", 7 * day}, {"d", day}} {
		number, after, ok := strings.Cut(rest, unit.suffix)
		if !ok {
			continue
		}
		n, err := strconv.ParseUint(number, 10, 63)
		if err != nil || time.Duration(n) > (Forever-total)/unit.length {
			return 0, bad
		}
		total, rest = total+time.Duration(n)*unit.length, after
	}

	if rest == "" && text != "" {
		return total, nil
	}
	d, err := time.ParseDuration(rest)
	if err != nil || strings.ContainsAny(rest[:1], "+-") || d > Forever-total {
		return 0, bad
	}
	return total + d, nil
}

// ParseKeep reads a value of Keep: a time span, or forever.
func ParseKeep(text string) (time.Duration, error) {
	if text == keepForever {
		return Forever, nil
	}
	return ParseSpan(text)
}

// KeepOf returns how long a store keeps its history. If the store does not list the setting, or its
// settings cannot be read, the duration is Forever.
func KeepOf(ctx context.Context, s Store) (time.Duration, error) {
	all, err := s.Settings(ctx)
	if i := slices.IndexFunc(all, func(s Setting) bool { return s.Name == Keep }); err == nil && i >= 0 {
		return ParseKeep(all[i].Value)
	}
	return Forever, err
}
