package maintenance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"kvsh/cmd/internal/cmdline/families"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/setting"
	"kvsh/format"
)

// compact --keep and config history.keep can both shorten the history, which cannot be undone. So
// both tell a user at a terminal how much history is affected before they act.
//
// One spelling is a trap. Here 6m means six minutes, but a user who knows the rules of snapshot
// save --keep may mean six months. Such a value is called ambiguous, and is refused. The exception
// is a multiple of five, such as 30m, which is the usual way to write minutes. A user at a terminal
// must still confirm it.

// A retention is how long history is kept: a value of compact --keep or of the setting history.keep.
type retention struct {
	span time.Duration
	text string // as the user typed it
}

// parseRetention parses a duration such as 7d, or "forever".
func parseRetention(text string) (retention, error) {
	span, err := setting.ParseKeep(text)
	if err != nil {
		span, err = times.ParseDuration(text)
	}
	return retention{span, text}, err
}

// parseKeepSetting parses a new value of history.keep.
func parseKeepSetting(text string) (retention, error) {
	span, err := setting.ParseKeep(text)
	if err != nil {
		return retention{}, fmt.Errorf("set %s: %w", setting.Keep, err)
	}
	r := retention{span, text}
	return r, r.checkUnit()
}

// isAmbiguous reports whether the retention is a positive number of minutes, written like 6m.
func (r retention) isAmbiguous() bool { return times.IsOnlyMinutes(r.text) }

// checkUnit returns an error if the m at the end of the retention may well stand for months.
func (r retention) checkUnit() error { return times.CheckMinutes(r.text, r.span) }

// announce tells the user how much history is about to be removed. It returns an error if the user declines.
func (r retention) announce(ctx context.Context, s *session.Session, store dbconn.Reader) error {
	if r.span == setting.Forever {
		return nil
	}
	old := r.describeOld(ctx, store)
	if err := r.confirm(s, "remove "+old); err != nil {
		return err
	}
	if s.Settings.DryRun {
		s.Note("would remove " + old)
	} else {
		s.Note("removing " + old)
	}
	return nil
}

// announceSetting is like announce for a new value of history.keep, which takes effect with later
// writes. An ambiguous value is announced unless -q is set. Any other value is announced only at a
// terminal, and only if it keeps less than the current setting. Such a value is refused if a column
// family is selected, because the other families would lose history too.
func (r retention) announceSetting(c *cobra.Command, s *session.Session, db setting.Store) error {
	ctx := c.Context()
	store, err := s.DB.Open(dbconn.ToRead)
	if err != nil || r.span == setting.Forever {
		return err
	}
	current, err := setting.KeepOf(ctx, db)
	keepsAsMuch := err == nil && r.span >= current
	if !keepsAsMuch {
		if err := families.Check(c, s, "a shorter history.keep applies to"); err != nil {
			return err
		}
	}
	if keepsAsMuch && !r.isAmbiguous() {
		return nil
	}

	old := r.describeOld(ctx, store)
	if err := r.confirm(s, "let later writes remove "+old); err != nil {
		return err
	}
	n := notice.Tip("later writes remove " + old)
	if r.isAmbiguous() {
		n.Level = notice.LevelNote
	}
	s.Tell(n)
	return nil
}

// confirm explains an ambiguous retention, and asks the user whether to go on with action. If there
// is nobody to ask, as in a script, the value stands as minutes.
func (r retention) confirm(s *session.Session, action string) error {
	if !r.isAmbiguous() {
		return nil
	}

	s.Note(fmt.Sprintf("%s means %s; for months, write %so", r.text, format.SpelledDuration(r.span), r.text))
	if s.AskUser == nil {
		return nil
	}
	return s.Confirm(action)
}

// describeOld describes the history that the retention does not keep, as in "history older than 6
// minutes (41 revisions)". If counting fails, it leaves out the number, because that failure must
// not prevent the command that frees space.
func (r retention) describeOld(ctx context.Context, store dbconn.Reader) string {
	text := "history older than " + format.SpelledDuration(r.span)
	if r.span == 0 {
		text = "all history"
	}
	n, err := r.countOld(ctx, store)
	if err != nil {
		return text
	}
	return text + " (" + format.HumanPlural(n, "revision") + ")"
}

// countOld returns the number of revisions in the history that are older than the retention.
func (r retention) countOld(ctx context.Context, store dbconn.Reader) (int64, error) {
	// Find last, the newest revision that is old enough.
	last, err := dbconn.NewestRev(ctx, store)
	if err == nil && r.span > 0 {
		last, err = store.RevAt(ctx, time.Now().Add(-r.span))
	}
	if lost, ok := errors.AsType[*history.LostTimeError](err); ok {
		// A repair has lost the dates of these revisions, so they may all be old enough.
		last, err = lost.Gap.Last, nil
	}
	if errors.Is(err, engine.ErrHistoryGone) {
		// The history begins after the cutoff, so nothing is old enough.
		return 0, nil
	}
	if err != nil {
		return 0, err
	}

	first, _, err := store.Beginning(ctx)
	if err != nil || first > last {
		return 0, err
	}

	// first is the oldest readable state. It does not count, because a local database has already
	// removed that commit. The exception is revision 1, as long as its commit can still be read.
	count, err := history.CountCommits(ctx, store, first, last)
	if first == 1 {
		if _, err := store.Commit(ctx, first); err == nil {
			count++
		}
	}
	return count, err
}
