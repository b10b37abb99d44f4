package main

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"kvsh/scripts/redistest"
)

// After a server has lost a database, its backup job fails until the user follows the hint.
func TestStandInOnServer(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no")
	url, dir := "redis://"+server.Addr()+"/notes", t.TempDir()
	job := []string{"-q", url, "snapshot", "save", "--keep", "1", dir}
	mustRunKvsh(t, "", url, "mset", "a", "1", "b", "2", "c", "3")
	mustRunKvsh(t, "", job...)

	server.Ask("FLUSHALL")
	mustRunKvsh(t, "", url, "set", "seen", "today")
	said, err := runKvsh("", job...)
	if err == nil || !strings.Contains(said, "the place of a lost database") {
		t.Fatalf("the job says %q, %v, want a failure", said, err)
	}

	for _, line := range regexp.MustCompile(`(?m)^ +(kvsh|\(cd) .*`).FindAllString(said, -1) {
		if out, err := exec.Command("sh", "-c", line).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", line, err, out)
		}
	}
	if got := mustRunKvsh(t, "", job...) + mustRunKvsh(t, "", url, "count"); got != "4\n" {
		t.Errorf("after the hint, the job and count say %q, want 4", got)
	}
}
