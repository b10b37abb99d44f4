package maintenance

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/setting"
	"kvsh/format"
)

// A retention is how long history is kept: a value of compact --keep or of the setting history.keep.
type retention struct {
	span time.Duration
	text string // as the user typed it
}

func parseRetention(text string) (retention, error) {
	span, err := setting.ParseKeep(text) // which also accepts "forever"
	if err != nil {
		span, err = times.ParseDuration(text)
	}
	return retention{span, text}, err
}

// isAmbiguous reports whether the retention is written like 6m. That means minutes here, but months in the rules of
// snapshot save.
func (r retention) isAmbiguous() bool {
	number, ok := strings.CutSuffix(r.text, "m")
	n, err := strconv.ParseUint(number, 10, 64)
	return ok && err == nil && n > 0
}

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

// announceSetting is announce for a new value of history.keep, which takes effect with later
// writes. Unless the value is ambiguous, only people hear of it, and only if it keeps less than the
// current setting.
func (r retention) announceSetting(ctx context.Context, s *session.Session, db setting.Store) error {
	store, err := s.DB.Open(dbconn.ToRead)
	if err != nil || r.span == setting.Forever {
		return err
	}
	current, err := setting.KeepOf(ctx, db)
	keepsAsMuch := err == nil && r.span >= current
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

// confirm asks a user at a terminal whether an ambiguous retention is meant as minutes.
func (r retention) confirm(s *session.Session, action string) error {
	if !r.isAmbiguous() {
		return nil
	}
	isRound := r.span%(5*time.Minute) == 0 // 30m is probably meant as minutes, but 6m is not
	s.AlertIf(!isRound, fmt.Sprintf("%s means %s; for months, write %so", r.text, format.SpelledDuration(r.span), r.text))
	if s.AskUser == nil {
		return nil
	}
	return s.Confirm(action)
}

// describeOld describes the history that the retention does not keep: "history older than 6 minutes (41 revisions)".
// It leaves out the number if it cannot be determined, which must not prevent the command that frees space.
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
	last, err := dbconn.NewestRev(ctx, store)
	if err == nil && r.span > 0 {
		last, err = store.RevAt(ctx, time.Now().Add(-r.span))
	}
	if lost, ok := errors.AsType[*history.LostTimeError](err); ok {
		last, err = lost.Gap.Last, nil // they may all be old enough
	}
	if errors.Is(err, engine.ErrHistoryGone) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	first, _, err := store.Beginning(ctx)
	if err != nil || first > last {
		return 0, err
	}
	// The first readable state is the newest removed revision, or revision 1 if none was removed.
	count := int64(last - first)
	if first == 1 {
		if _, err := store.Commit(ctx, first); err == nil {
			count++
		}
	}
	return count, nil
}
