package importer

import (
	"strings"
	"testing"
)

// Each reading of a column takes as much memory as its name, so their number must be bounded.
func TestShiftCheckOfDeepColumn(t *testing.T) {
	readings := func(depth int) int {
		return len(newShiftCheck([]string{"a" + strings.Repeat(".1", depth)}).elements)
	}
	if deep, deeper := readings(100), readings(200); deep != deeper {
		t.Errorf("a column has %d readings at depth 100, and %d at depth 200", deep, deeper)
	}
}
