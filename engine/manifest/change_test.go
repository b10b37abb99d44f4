package manifest

import (
	"errors"
	"testing"

	"kvsh/engine/table"
)

// A step that hands whole tables over changes only their run. Repeating it from the old manifest would list them twice.
func TestStaleHandOverIsRefused(t *testing.T) {
	seen := &Manifest{Tables: []TableLine{
		{Ref: table.Ref{ID: 1}, Run: 1, First: "a", Last: "b"},
		{Ref: table.Ref{ID: 2}, Run: 2, First: "c", Last: "d"},
	}}
	state, step := &Merge{In: []uint64{1, 2}, Out: 3}, MergeStep{UpTo: "d", Tables: seen.Tables}
	m := seen.Clone()
	if err := m.AdvanceMerge(seen, state, step); err != nil {
		t.Fatal(err)
	}
	if err := m.AdvanceMerge(seen, state, step); !errors.Is(err, ErrManifestReplaced) || len(m.Tables) != 2 {
		t.Errorf("the second AdvanceMerge = %v and leaves %d tables, want ErrManifestReplaced and 2", err, len(m.Tables))
	}
}
