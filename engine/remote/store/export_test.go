package store

import "testing"

// LimitHeldBytes sets maxHeldBytes for the rest of a test.
func LimitHeldBytes(t *testing.T, limit int) {
	old := maxHeldBytes
	maxHeldBytes = limit
	t.Cleanup(func() { maxHeldBytes = old })
}
