package manifest

import "testing"

// A release before 2.0 leaves the mark of a fallback snapshot in a database that it restores.
func TestFallbackMarkEndsWithRestore(t *testing.T) {
	var m Manifest
	m.MarkFallback(true)
	if !ProvenanceIn(m.Settings).IsFallback {
		t.Error("IsFallback = false after MarkFallback")
	}
	m.Set(settingRestored, Restore{Stamp: 1, Rev: 1, Copy: 1}.String())
	if ProvenanceIn(m.Settings).IsFallback {
		t.Error("IsFallback = true after a restore")
	}
}
