package history

import (
	"fmt"
	"time"

	"kvsh/engine"
)

// A LostTimeError means that the state at a time is not known, because the revisions of a gap may have been committed before
// or after it.
type LostTimeError struct {
	At  time.Time
	Gap engine.Gap
}

func (e *LostTimeError) Error() string {
	return fmt.Sprintf("%s: a repair lost the time of %s, which may be before or after that time; use a revision instead", clockTime(e.At), e.Gap)
}

// Unwrap makes every LostTimeError an engine.ErrAmbiguousTime.
func (e *LostTimeError) Unwrap() error { return engine.ErrAmbiguousTime }
