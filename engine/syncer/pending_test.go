package syncer

import (
	"slices"
	"testing"

	"kvsh/engine"
)

// PendingNotes reports only the writes since the last sync, and dates them before these writes.
func TestPendingMetadata(t *testing.T) {
	all := authoredStores(t, "desk", "laptop")
	desk := all[0]
	pending := func() (keys []string) {
		must(t, PendingNotes(t.Context(), desk, func(e engine.Entry) error {
			if written := decodeMetadata(&e).rev; e.Rev == 0 || e.Rev >= written {
				t.Errorf("the entry %q has the revision %d, want one before %d", e.Key, e.Rev, written)
			}
			keys = append(keys, e.Key)
			return nil
		}))
		return keys
	}

	mustSet(t, desk, "changed", "kept")
	if got := pending(); len(got) > 0 {
		t.Errorf("before the first sync, the entries are %q, want none", got)
	}

	syncOnce(t, desk, all[1])
	setValue(t, desk, "added", "1")
	setValue(t, desk, "changed", "2")
	want := []string{".sync\x00=\x00added", ".sync\x00=\x00changed"}
	if got := pending(); !slices.Equal(got, want) {
		t.Errorf("the entries are %q, want %q", got, want)
	}
}
