package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd/kvsh-remote/redistest"
	"kvsh/cmd/kvsh-remote/storetest"
)

// numberedText joins the texts that format makes of the numbers below n.
func numberedText(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func startCountedRedis(t *testing.T) *storetest.Relay {
	return storetest.NewRelay(t, redistest.Start(t, "--appendonly", "no").Addr())
}

// wantFewTrips runs kvsh, which may make at most limit round trips.
func wantFewTrips(t *testing.T, relay *storetest.Relay, limit int, stdin string, args ...string) {
	t.Helper()
	before := relay.Trips()
	mustRunKvsh(t, stdin, args...)
	if got := relay.Trips() - before; got > limit {
		t.Errorf("kvsh %q with the input %.40q made %d round trips, want at most %d", args, stdin, got, limit)
	}
}

func TestCommandsAnnounceTheirKeys(t *testing.T) {
	relay := startCountedRedis(t)
	keys, pairs := numberedText(" k%d", 100), numberedText(" k%d v", 100)
	lines := []string{
		"get" + keys, "exists" + keys, "del" + keys, "mset" + pairs, "mset --if-absent" + numberedText(" new%d v", 100),
		"mv --prefix k new", "cp --prefix k new", "edit -y --prefix k -- sed s/v/w/g",
	}
	for i, line := range lines {
		for j, flag := range []string{"-q", "--dry-run", "--atomic"} {
			url := fmt.Sprintf("redis://%s/db%d-%d", relay.Addr, i, j)
			mustRunKvsh(t, "mset"+pairs, url, "--cf", "app")
			wantFewTrips(t, relay, 10, line, url, "--cf", "app", flag)
		}
	}
	url := "redis://" + relay.Addr + "/other"
	wantFewTrips(t, relay, 10, "begin\nmset"+pairs+"\ncommit", url)
	wantFewTrips(t, relay, 10, "exec"+keys+" -- true", url)
	wantFewTrips(t, relay, 30, "undo -y", url)
}

func TestSyncReadsInBatches(t *testing.T) {
	relay := startCountedRedis(t)
	url, laptop := "redis://"+relay.Addr+"/app", filepath.Join(t.TempDir(), "laptop.kv")
	mustRunKvsh(t, "", url, "set", "a", "1")
	mustRunKvsh(t, "", laptop, "sync", "--once", url)
	for i, changed := range []string{url, laptop} {
		mustRunKvsh(t, numberedText(fmt.Sprintf("set k%%d %d\n", i), 500), changed)
		wantFewTrips(t, relay, 50, "", laptop, "sync", "--once", url)
		wantFewTrips(t, relay, 50, "", laptop, "sync", "--once", url)
	}
}
