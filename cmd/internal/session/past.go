package session

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/times"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
)

// ViewAt runs fn on the state at the given moment. For the zero Moment, it is the same as View.
func (s *Session) ViewAt(ctx context.Context, at times.Moment, fn func(engine.Tx) error) error {
	if at.IsNow() {
		return s.View(ctx, fn)
	}
	if s.Tx != nil {
		return exit.Usagef("--at cannot be used inside a transaction")
	}
	store, err := s.Open(ToRead)
	if err != nil {
		return err
	}
	return s.ViewMoment(ctx, store, at, func(tx engine.Tx) error { return fn(s.Family(tx)) })
}

// ViewMoment runs fn on the state that a store had at a moment.
func ViewMoment(ctx context.Context, store history.Store, at times.Moment, fn func(engine.Tx) error) error {
	switch {
	case at.IsNow():
		return store.View(ctx, fn)
	case at.Time.IsZero():
		return store.ViewAt(ctx, at.Rev, fn)
	}
	return store.ViewTime(ctx, at.Time, fn)
}

// RevOf resolves a moment to a revision, for a command that goes back to it. It returns 0 for the zero Moment. Like
// CertainRevAt, it refuses some times near a correction of the clock.
func RevOf(ctx context.Context, store history.Store, at times.Moment) (engine.Rev, error) {
	rev, _, err := resolveMoment(ctx, store, at)
	return rev, withCandidates(err)
}

// RevOf is like the function RevOf, but warns if the clock has also shown the time at an earlier revision.
func (s *Session) RevOf(ctx context.Context, store history.Store, at times.Moment) (engine.Rev, error) {
	rev, ambiguity, err := resolveMoment(ctx, store, at)
	s.warnOfAmbiguousTime(rev, ambiguity)
	return rev, withCandidates(err)
}

// ViewOrEmpty is like ViewAt, but runs fn on an empty database if none exists yet, as on the first run of a script. In
// that case it prints a note, because the path may be mistyped.
func (s *Session) ViewOrEmpty(ctx context.Context, at times.Moment, fn func(engine.Tx) error) error {
	err := s.ViewAt(ctx, at, fn)
	if !at.IsNow() || !errors.Is(err, engine.ErrNoDatabase) {
		return err
	}
	s.Note(exit.Message(err))
	return local.Memory(local.Options{}).View(ctx, fn)
}

// CertainRevAt is like store.RevAt, but returns an *engine.AmbiguousTimeError if some of the revisions after the result may
// have been committed before t.
func CertainRevAt(ctx context.Context, store history.Store, t time.Time) (engine.Rev, error) {
	rev, _, err := resolveMoment(ctx, store, times.Moment{Time: t})
	return rev, err
}

// resolveMoment implements CertainRevAt. ambiguity is not nil if the time may also mean an earlier revision.
func resolveMoment(ctx context.Context, store history.Store, at times.Moment) (rev engine.Rev, ambiguity *engine.AmbiguousTimeError, err error) {
	if at.Time.IsZero() {
		return at.Rev, nil, nil
	}
	rev, err = store.RevAt(engine.OnDoubtfulTime(ctx, func(e *engine.AmbiguousTimeError) { ambiguity = e }), at.Time)
	switch {
	case err != nil:
		return 0, nil, err
	case ambiguity != nil && ambiguity.Last > rev:
		return 0, nil, ambiguity
	}
	return rev, ambiguity, nil
}

// withCandidates adds the command that lists the possible revisions to the error of an ambiguous time.
func withCandidates(err error) error {
	e, ok := errors.AsType[*engine.AmbiguousTimeError](err)
	if !ok || exit.FindError(err, func(e *exit.Error) bool { return !e.Hint.IsZero() }) != nil {
		return err
	}
	span := fmt.Sprintf("%d..%d", e.First, e.Last)
	return (&exit.Error{Err: err}).WithHint("give a revision number instead of the time; to list the candidates", "log", span)
}

// warnOfAmbiguousTime names the other revision that a time may mean, if ambiguity is not nil.
func (s *Session) warnOfAmbiguousTime(used engine.Rev, ambiguity *engine.AmbiguousTimeError) {
	if ambiguity == nil {
		return
	}
	other := ambiguity.Last
	if other == used {
		other = ambiguity.First
	}
	s.Warn(fmt.Sprintf("the clock was set back near %s; using revision %d, but that time could also mean revision %d",
		ambiguity.At.Local().Format(time.DateTime), used, other))
}

// warnOfClock warns if a wrong clock may have affected the past state that tx reads. ambiguity may be nil.
func (s *Session) warnOfClock(tx engine.Tx, ambiguity *engine.AmbiguousTimeError) {
	s.warnOfAmbiguousTime(tx.Rev(), ambiguity)
	if time.Until(tx.Now()) >= time.Minute {
		s.Warn(fmt.Sprintf("revision %d is dated %s, which is in the future; keys that expire before then are left out",
			tx.Rev(), tx.Now().Local().Format(time.DateTime)))
	}
}
