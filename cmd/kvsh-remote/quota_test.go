package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"kvsh/scripts/etcdtest"
)

// Large writes bring the warning before etcd is full, long before the 100th revision.
func TestLargeWritesWarnOfQuota(t *testing.T) {
	// With a batch limit of 1, the size that etcd reports does not lag behind the writes.
	cluster := etcdtest.Start(t, 1, "--unsafe-no-fsync", "--quota-backend-bytes", fmt.Sprint(16<<20), "--backend-batch-limit", "1")
	url := "etcd://" + cluster.Hosts() + "/app"
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("huge", make([]byte, 200_000), 0o600))
	must(t, os.WriteFile("large", make([]byte, 20_000), 0o600))
	mustRunKvsh(t, "", "a.kv", "set", "--file", "large", "k")

	// The first commands fill etcd to 70%. The others may need several tries too, because that
	// figure wavers, and a busy etcd does not report it in time. Each try has its own database.
	databases := 0
	for _, lines := range [][]string{
		{"URL set --file huge k"},
		{"URL set --file large k", "URL del k"},
		{"restore a.kv --to URL"},
		{"a.kv sync --once --create URL"},
	} {
		for said := ""; !strings.Contains(said, "etcd is "); databases++ { // A full etcd ends the test.
			for _, line := range lines {
				line = strings.ReplaceAll(line, "URL", fmt.Sprint(url, databases))
				said = mustRunKvsh(t, "", strings.Fields("-q "+line)...)
			}
		}
	}
}
