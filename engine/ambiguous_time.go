package engine

import (
	"context"
	"fmt"
	"time"
)

// An AmbiguousTimeError means that a time may mean several revisions, because the clock was set back near it.
type AmbiguousTimeError struct {
	At          time.Time
	First, Last Rev // the candidates, inclusive
}

func (e *AmbiguousTimeError) Error() string {
	candidates := fmt.Sprintf("any revision from %d to %d", e.First, e.Last)
	if e.First+1 == e.Last {
		candidates = fmt.Sprintf("revision %d or %d", e.First, e.Last)
	}
	return fmt.Sprintf("%s: %v, so that time could mean %s", e.At.Local().Format(time.DateTime), ErrAmbiguousTime, candidates)
}

// Unwrap returns ErrAmbiguousTime.
func (e *AmbiguousTimeError) Unwrap() error { return ErrAmbiguousTime }

type ambiguousTimeError struct{}

func (ambiguousTimeError) Error() string { return "the clock was set back" }
func (ambiguousTimeError) Unwrap() error { return ErrUnsupported }

type ambiguousTimeKey struct{}

// OnDoubtfulTime returns a context in which a search by time calls report if the time may also mean another revision than
// the result. A caller that is about to discard the revisions after the result should give up if some of them are candidates.
func OnDoubtfulTime(ctx context.Context, report func(*AmbiguousTimeError)) context.Context {
	return context.WithValue(ctx, ambiguousTimeKey{}, report)
}

// reportAmbiguousTime calls the function that OnDoubtfulTime has put into ctx, if there is one.
func reportAmbiguousTime(ctx context.Context, at time.Time, first, last Rev) {
	if report, ok := ctx.Value(ambiguousTimeKey{}).(func(*AmbiguousTimeError)); ok {
		report(&AmbiguousTimeError{At: at, First: first, Last: last})
	}
}
