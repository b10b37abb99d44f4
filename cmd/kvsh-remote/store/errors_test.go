package store

import (
	"errors"
	"testing"

	"kvsh/engine"
)

// Backends in other modules may still use CheckForm.
func TestCheckForm(t *testing.T) {
	parse := func(answer any) (_ string, err error) {
		defer CheckForm(&err)
		return answer.(string), nil
	}
	for answer, want := range map[any]error{"OK": nil, 7: engine.ErrUnavailable} {
		if _, err := parse(answer); !errors.Is(err, want) {
			t.Errorf("parse(%v) = %v, want %v", answer, err, want)
		}
	}
}
