// Package setting knows the settings of a database: their names, their values, and what these mean.
// Other programs should not use this package.
package setting

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"kvsh/engine"
)

// A Setting is one setting of a database.
type Setting struct{ Name, Value string }

// A Store is a database whose settings can be read and changed. It may be in a directory or on a
// server.
type Store interface {
	Settings(ctx context.Context) ([]Setting, error)
	SetSetting(ctx context.Context, name, value string) error
}

// The names of the settings.
const (
	Fsync   = "fsync"        // when commits are synced to the disk
	Keep    = "history.keep" // how long history is kept; see ParseKeep
	Replica = "replica"      // "on" or "off"; if on, only replication may write to the database
)

// The values of Fsync.
const (
	Always   = "always"   // before a commit is acknowledged
	Interval = "interval" // a second after a commit, or when the database is closed
	Never    = "never"    // not for commits; the operating system decides
)

// DefaultKeep is the default value of Keep.
const DefaultKeep = "7d"

// HistoryLimit is the size in bytes above which a database in a directory trims its history earlier
// than Keep says, provided that the history is also larger than the live data. The limit does not
// apply if the user has raised Keep; see IsRaised.
const HistoryLimit = 1 << 30

// FeedKeep is the value of Keep that kvsh itself sets for a feed, a database that mirrors a
// recurring import. It means ten years. Nobody has asked for that much, so HistoryLimit stays in
// force. Ten years that the user has chosen are stored in another spelling; see Stored.
const FeedKeep = "feed"

// StoredFeedKeep is FeedKeep as a manifest stores it.
const StoredFeedKeep = "3650d"

// DefaultKeepSpan is DefaultKeep as a duration.
const DefaultKeepSpan = 7 * day

const tenYears = 10 * 365 * day

// IsRaised reports whether a stored value of Keep is longer than the default by the user's choice.
// Releases before 2.0 stored a user's ten years like FeedKeep, so that value does not count.
func IsRaised(stored string) bool {
	keep, err := ParseKeep(stored)
	return err == nil && keep > DefaultKeepSpan && stored != StoredFeedKeep
}

// Defaults lists every setting with its default value.
var Defaults = []Setting{{Fsync, Always}, {Keep, DefaultKeep}, {Replica, "off"}}

// Check returns engine.ErrInvalid if there is no such setting, or if the value is not allowed.
func Check(name, value string) (err error) {
	switch name {
	case Fsync:
		if value != Always && value != Interval && value != Never {
			err = engine.Errorf(engine.ErrInvalid, "%q is not %s, %s or %s", value, Always, Interval, Never)
		}
	case Keep:
		if value != FeedKeep {
			_, err = ParseKeep(value)
		}
	case Replica:
		if value != "on" && value != "off" {
			err = engine.Errorf(engine.ErrInvalid, "%q is not on or off", value)
		}
	default:
		err = engine.Errorf(engine.ErrInvalid, "no such setting")
	}
	return err
}

// Stored validates the value of a setting with Check, and returns the text to store for it.
//
// Only values of Keep are converted. Version 0.1.0 of kvsh must be able to read the text too, and
// beyond the syntax of time.ParseDuration, it knows only the units d and w, after a single number
// below 32768 (15 bits):
//
//	value     stored as
//	7d        7d
//	6mo       180d
//	1w2d      216h0m0s
//	FeedKeep  3650d
//	10y       87600h0m0s, also if it is written as 3650d
//	forever   the longest time.Duration, as text
func Stored(name, value string) (string, error) {
	if err := Check(name, value); err != nil || name != Keep {
		return value, err
	}
	if value == FeedKeep {
		return StoredFeedKeep, nil
	}
	keep, err := ParseKeep(value)
	if err != nil {
		return value, err
	}

	_, err = strconv.ParseUint(value[:len(value)-1], 10, 15)
	isSingleNumber := err == nil
	hasMonthsOrYears := strings.Contains(value, "mo") || strings.Contains(value, "y")
	switch {
	case keep == tenYears:
		return keep.String(), nil
	case hasMonthsOrYears && keep%day == 0 && keep/day < 1<<15:
		return fmt.Sprintf("%dd", keep/day), nil
	case hasMonthsOrYears, value == keepForever, !isSingleNumber && strings.ContainsAny(value, "dw"):
		return keep.String(), nil
	}
	return value, nil
}

// Shown returns the text to show to the user for a stored value. It turns the stored forms of
// "forever" and "10y" back into those words, and leaves all other values as they are stored.
func Shown(name, stored string) string {
	switch {
	case name == Keep && stored == Forever.String():
		return keepForever
	case name == Keep && stored == tenYears.String():
		return "10y"
	}
	return stored
}
