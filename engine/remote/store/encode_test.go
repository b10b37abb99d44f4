package store

import (
	"errors"
	"testing"

	"kvsh/engine"
)

// A malformed version is damage, also in the log. It never reads as a deleted key.
func TestMalformedVersion(t *testing.T) {
	const key, valid = "\x00a", "1 2 3 0 3 a b"
	for text, want := range map[string]error{
		valid:           nil,
		"1 2 3 - 0 ":    nil,
		"1 2 3 99 3 ":   nil,
		"garbage":       engine.ErrDamaged,
		"1 2 3 0 1":     engine.ErrDamaged,
		"0 2 3 0 1 a":   engine.ErrDamaged,
		"1 x 3 0 1 a":   engine.ErrDamaged,
		"1 2 3 x 1 a":   engine.ErrDamaged,
		"1 2 3 0 x ":    engine.ErrDamaged,
		"1 2 3 0 9 cut": engine.ErrDamaged,
	} {
		if _, err := ParseVersion(key, text); !errors.Is(err, want) {
			t.Errorf("ParseVersion(%q) = %v, want %v", text, err, want)
		}
		for _, change := range []string{EncodeChange(key, text, valid), EncodeChange(key, "", text)} {
			if _, err := DecodeChanges(1, change); !errors.Is(err, want) {
				t.Errorf("DecodeChanges(%q) = %v, want %v", change, err, want)
			}
		}
	}
	if _, err := DecodeChanges(1, "garbage"); !errors.Is(err, engine.ErrDamaged) {
		t.Errorf("DecodeChanges(garbage) = %v, want ErrDamaged", err)
	}
}
