package session

import (
	"errors"

	"kvsh/engine"
)

// ConditionError returns the error of a write that depends on a condition. With -q, a false condition is reported by the exit
// status alone. Other errors are still printed, and so is a false condition within a transaction, because it decides
// what happens to the other writes.
func (s *Session) ConditionError(err error) error {
	if s.Settings.Quiet && s.Tx == nil && IsAnswer(err) && !errors.Is(err, engine.ErrConflict) {
		return Reported(err)
	}
	return err
}
