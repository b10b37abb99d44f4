package testenv

import "testing"

// Quick reports whether tests should do only a part of their work.
//
// Deprecated: Use IsQuick, so that the gate runs the test again in full.
func Quick() bool { return isQuickRun() }

// Size returns quick in a quick run, and full otherwise.
//
// Deprecated: Use SizeFor.
func Size(quick, full int) int {
	if isQuickRun() {
		return quick
	}
	return full
}

// Sample returns all cases, or every fourth one in a quick run.
//
// Deprecated: Use SampleFor.
func Sample[T any](cases []T, row int) []T {
	if !isQuickRun() {
		return cases
	}
	return everyFourth(cases, row)
}

// Deprecated: Use WantsSlow.
func IsExtended() bool { return WantsSlow() }

// Deprecated: Use Slow.
func Extended(t testing.TB) { Slow(t) }
