package store

import (
	"context"
	"errors"
	"testing"

	"kvsh/engine"
)

// A stateLog is a backend whose log begins with a state.
type stateLog struct{ Backend }

func (stateLog) Log(_ context.Context, from, _ engine.Rev, _ bool) ([]Record, error) {
	return []Record{{Rev: from, ID: baseAfterRestoreID}}, nil
}

func TestStateHasNoChanges(t *testing.T) {
	for changes, want := range map[bool]error{false: nil, true: engine.ErrHistoryGone} {
		if _, err := Guarded(stateLog{}).Log(t.Context(), 5, 5, changes); !errors.Is(err, want) {
			t.Errorf("Log(changes: %v) = %v, want %v", changes, err, want)
		}
	}
}
