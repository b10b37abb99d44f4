package session

import (
	"errors"

	"kvsh/engine"
)

// ConditionError adapts the error from a conditional write. With -q, a false condition is reported only through the
// exit status. Other errors are still printed. So is a false condition inside a transaction, because it determines what
// happens to the other writes.
func (s *Session) ConditionError(err error) error {
	if s.Settings.Quiet && s.Tx == nil && IsAnswer(err) && !errors.Is(err, engine.ErrConflict) {
		return Reported(err)
	}
	return err
}
