package manifest

import (
	"errors"
	"maps"
	"testing"

	"kvsh/engine/disk/table"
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

// After a step of a merge, each key is read from one run only: the old tables give up the keys that have moved.
func TestAdvanceMerge(t *testing.T) {
	seen := &Manifest{Tables: []TableLine{
		{Ref: table.Ref{ID: 1}, Run: 1, First: "a", Last: "c"},
		{Ref: table.Ref{ID: 2}, Run: 2, First: "b", Last: "z"},
		{Ref: table.Ref{ID: 3}, Run: 1, First: "x", Last: "y"},
	}}
	step := MergeStep{UpTo: "m", Tables: []TableLine{{Ref: table.Ref{ID: 4}, First: "a", Last: "m"}}}
	m := seen.Clone()
	if err := m.AdvanceMerge(seen, &Merge{In: []uint64{1, 2}, Out: 3}, step); err != nil {
		t.Fatal(err)
	}
	got := map[uint64]string{}
	for _, line := range m.Tables {
		got[line.Ref.ID] = line.Lower
	}
	if want := map[uint64]string{2: "m", 3: "", 4: ""}; !maps.Equal(got, want) || m.Merge == nil {
		t.Errorf("the lower bounds of the tables are %v and the merge is %v, want %v and a merge in progress", got, m.Merge, want)
	}
}
