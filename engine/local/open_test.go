package local

import (
	"errors"
	"testing"

	"kvsh/engine"
)

func TestMemoryWithAnInvalidSetting(t *testing.T) {
	for value, want := range map[string]error{"7 days": engine.ErrInvalid, "7d": nil} {
		for _, reopens := range []bool{false, true} {
			db := Memory(Options{Reopen: reopens, Settings: []Setting{{Name: "history.keep", Value: value}}})
			defer db.Close()
			for range 2 {
				if err := engine.Set(t.Context(), db, "a", nil); !errors.Is(err, want) {
					t.Errorf("Set with history.keep %q = %v, want %v", value, err, want)
				}
			}
		}
	}
}
