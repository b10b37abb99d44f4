// Package setting knows the settings of a database: their names, their values, and what these mean.
// Other programs should not use this package.
//
// # Adding a setting
//
//  1. Declare its name, and add it to [Defaults]. Validate its value in [Check].
//  2. Read it with Manifest.Setting, as engine/local/fsync.go does. Add it to scopes in
//     engine/disk/manifest/settings.go, which says whether a setting goes into snapshots, replicas
//     and clones, and survives an erasure. A hidden setting needs a row too.
//  3. Add it to the table in engine/local/info_test.go, and write a test for its behavior.
//  4. Update the help for config, and docs/reference.md.
//
// A setting does not need a new format version. MANIFEST is a text file, and kvsh preserves
// settings that it does not recognize.
//
// A setting of the interactive shell belongs in ShellSettings instead, in
// cmd/internal/session/settings_commands.go.
package setting

import (
	"context"
	"strconv"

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

// Acks is how many replicas must have each write. Only a database on Redis has this setting, so
// Defaults and Check do not know it, and no snapshot includes it.
const Acks = "acks"

// ParseAcks parses a value of Acks. It returns engine.ErrInvalid for anything but a whole number
// from 0 to 65,535.
func ParseAcks(text string) (int, error) {
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0, engine.Errorf(engine.ErrInvalid, "%q is not a number of replicas", text)
	}
	return int(n), nil
}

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

// IsRaised reports whether a stored value of Keep is longer than the default by the user's choice.
// Releases before 2.0 stored a user's ten years like FeedKeep, so that value does not count.
func IsRaised(stored string) bool {
	keep, err := ParseKeep(stored)
	return err == nil && keep > DefaultKeepSpan && stored != StoredFeedKeep
}

// HasEffectOf reports whether two settings have the same name and the same effect, as the values 1y
// and 365d of Keep do.
func (s Setting) HasEffectOf(other Setting) bool {
	if s.Name != Keep || other.Name != Keep {
		return s == other
	}
	span, err := ParseKeep(s.Value)
	otherSpan, otherErr := ParseKeep(other.Value)
	if err != nil || otherErr != nil {
		return s == other
	}
	return span == otherSpan && IsRaised(s.Value) == IsRaised(other.Value)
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

// Stored validates the value of a setting with Check, and returns the text to store for it. That is
// the value as it was typed, except for three values of Keep:
//
//	value     stored as
//	FeedKeep  StoredFeedKeep, which is 3650d
//	3650d     10y, so that the user's choice is not mistaken for FeedKeep
//	forever   the longest time.Duration, as text
func Stored(name, value string) (string, error) {
	if err := Check(name, value); err != nil || name != Keep {
		return value, err
	}
	switch value {
	case FeedKeep:
		return StoredFeedKeep, nil
	case StoredFeedKeep:
		return "10y", nil
	case keepForever:
		return Forever.String(), nil
	}
	return value, nil
}

// Shown returns the text to show to the user for a stored value. It turns the stored form of
// "forever" back into that word, and leaves all other values as they are stored.
func Shown(name, stored string) string {
	if name == Keep && stored == Forever.String() {
		return keepForever
	}
	return stored
}
