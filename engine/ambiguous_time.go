package engine

import (
	"fmt"
	"time"
)

// An AmbiguousTimeError means that a search by time has several possible answers, because the clock
// was set back near that time. For example, if revisions 1 to 3 are dated 10:00, 11:00 and 10:20,
// each of them may have been the current one at 10:30. [RevFinder] has the rules.
type AmbiguousTimeError struct {
	At          time.Time // the time that was searched for
	First, Last Rev       // the revisions that may have been current then, inclusive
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

// ambiguousTimeError is the type of ErrAmbiguousTime.
type ambiguousTimeError struct{}

func (ambiguousTimeError) Error() string { return "the clock was set back" }
func (ambiguousTimeError) Unwrap() error { return ErrUnsupported }
