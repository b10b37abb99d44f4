package history

import (
	"errors"
	"testing"

	"kvsh/engine"
)

// Without the previous version, nobody can tell whether a field has changed.
func TestFieldAfterUnreadableVersion(t *testing.T) {
	versions := func(yield func(engine.Entry, error) bool) {
		if yield(engine.Entry{Value: []byte(`{"f":1}`)}, nil) {
			yield(engine.Entry{}, engine.ErrDamaged)
		}
	}
	for v, err := range withPrevious(versions) {
		if err == nil {
			_, err = v.narrowTo("f")
		}
		if !errors.Is(err, engine.ErrDamaged) {
			t.Errorf("narrowTo(f) = %v, want %v", err, engine.ErrDamaged)
		}
	}
}
