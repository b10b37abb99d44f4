package acceptance

import (
	"strings"
	"testing"
)

func TestSaveSuggestsHistoryIfItIsKeptForYears(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, step := range []struct {
		line     string
		suggests bool
	}{
		{"set a 1; snapshot save 1.kvs", false},
		{"config history.keep 10y; snapshot save 2.kvs", true},
		{"snapshot save --history 3.kvs", false},
		{"snapshot save --history=false 5.kvs", false},
		{"snapshot save .", false},
	} {
		if said := typeAtPrompt(t, step.line); strings.Contains(said, "add --history") != step.suggests {
			t.Errorf("%s says %q, want --history suggested: %t", step.line, said, step.suggests)
		}
	}
	if code, _, errs := invoke(t, "", "t.kv", "snapshot", "save", "4.kvs"); code != 0 || strings.Contains(errs, "--history") {
		t.Errorf("without a terminal, snapshot save = %d, %q, want no suggestion", code, errs)
	}
}
