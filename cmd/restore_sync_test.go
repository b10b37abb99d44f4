package cmd

import (
	"regexp"
	"strings"
	"testing"
)

func TestRestoreSaysWhatSyncWillDelete(t *testing.T) {
	t.Chdir(t.TempDir())
	if code, _, errs := invoke(t, "", "a.kv", "-c", "set x 1; snapshot save s.kvs; mset x 2 y 2 z 2; sync --create --once b.kv"); code != 0 {
		t.Fatal(errs)
	}
	screen := smallScreen(t, "", "a.kv", "restore", "--replace", "s.kvs")
	suggested := regexp.MustCompile(`a\.kv diff \S+`).FindString(screen)
	if suggested == "" || !strings.Contains(screen, "3 keys, including 2 that sync will delete") {
		t.Fatalf("restore shows\n%s\nwant the number of deleted keys, and a diff command", screen)
	}
	const want = "~ x 2 -> 1\n- y 2\n- z 2\n"
	if got := smallScreen(t, "", strings.Fields(suggested)...); !strings.HasPrefix(got, want) {
		t.Errorf("%s shows %q, want %q", suggested, got, want)
	}
}
