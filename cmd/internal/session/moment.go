package session

import (
	"context"
	"errors"
	"strconv"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"

	"github.com/spf13/cobra"
)

// A Moment names a state of the past, by its revision or by a time. The zero Moment is now.
type Moment struct {
	Rev  engine.Rev
	Time time.Time // zero: rev counts
}

func (m Moment) IsNow() bool { return m == Moment{} }

// ParseMoment reads a revision, a time span before now, or a time.
func ParseMoment(text string, now time.Time) (Moment, error) {
	if rev, err := strconv.ParseUint(text, 10, 64); err == nil {
		if rev == 0 {
			return Moment{}, Usagef("revisions begin at 1")
		}
		return Moment{Rev: engine.Rev(rev)}, nil
	}
	if d, err := ParseDuration(text); err == nil {
		return Moment{Time: now.Add(-d)}, nil
	}
	for _, layout := range []string{time.TimeOnly, "15:04"} {
		if t, err := time.Parse(layout, text); err == nil {
			year, month, day := now.Local().Date()
			t, err = localTime(time.Date(year, month, day, t.Hour(), t.Minute(), t.Second(), 0, time.UTC), false)
			return Moment{Time: t}, err
		}
	}
	if t, err := ParseTime(text); err == nil || errors.Is(err, ErrLocalTime) {
		return Moment{Time: t}, err
	}
	return Moment{}, Usagef("not a revision or time: %q", text).
		WithHint("say 913, 10m (ago), 2026-01-31, '2026-01-31 08:00' or 2026-01-31T08:00:00Z")
}

// BindAt declares the flag of commands that can read the past.
func (m *Moment) BindAt(c *cobra.Command) {
	c.Flags().Func("at", "read as of `R`: a revision, a time, or an age such as 10m", FlagParser(m, MomentBeforeNow))
}

// MomentBeforeNow is ParseMoment for time spans that end now.
func MomentBeforeNow(text string) (Moment, error) { return ParseMoment(text, time.Now()) }

// ViewAt runs fn on the state at a moment. For the zero Moment, that is View.
func (s *Session) ViewAt(ctx context.Context, at Moment, fn func(engine.Tx) error) error {
	if at.IsNow() {
		return s.View(ctx, fn)
	}
	if s.Tx != nil {
		return Usagef("--at cannot be used inside a transaction")
	}
	store, err := s.Open(ToRead)
	if err != nil {
		return err
	}
	return s.ViewMoment(ctx, store, at, func(tx engine.Tx) error { return fn(s.Family(tx)) })
}

// ViewMoment runs fn on the state that a store had at a moment.
func ViewMoment(ctx context.Context, store history.Store, at Moment, fn func(engine.Tx) error) error {
	switch {
	case at.IsNow():
		return store.View(ctx, fn)
	case at.Time.IsZero():
		return store.ViewAt(ctx, at.Rev, fn)
	}
	return store.ViewTime(ctx, at.Time, fn)
}

// RevOf returns the revision at a moment, for a command that acts on it. It refuses a time whose revision is only likely.
func RevOf(ctx context.Context, store history.Store, at Moment) (engine.Rev, error) {
	if at.Time.IsZero() {
		return at.Rev, nil
	}
	rev, err := CertainRevAt(ctx, store, at.Time)
	return rev, withCandidates(err)
}

// ViewOrEmpty is ViewAt, but if there is no database yet, it runs fn on an empty one, as in the first run of a script.
// It also prints that the database does not exist, because the path may be mistyped.
func (s *Session) ViewOrEmpty(ctx context.Context, at Moment, fn func(engine.Tx) error) error {
	err := s.ViewAt(ctx, at, fn)
	if !at.IsNow() || !errors.Is(err, engine.ErrNoDatabase) {
		return err
	}
	s.Note(Message(err))
	return local.Memory(local.Options{}).View(ctx, fn)
}
