package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"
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
	return storetest.NewRelay(t, redistest.Start(t, "--appendfsync", "no").Addr())
}

// wantCost runs kvsh on Redis, and checks its round trips and bytes.
func wantCost(t *testing.T, relay *storetest.Relay, limit cost, stdin string, args ...string) {
	t.Helper()
	meteredServer{t, relay, "redis://" + relay.Addr}.within(limit, fmt.Sprintf("%.20q %q", stdin, args[1:]), func() { mustRunKvsh(t, stdin, args...) })
}

func TestCommandsPrefetchTheirKeys(t *testing.T) {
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
			wantCost(t, relay, cost{10, 60}, line, url, "--cf", "app", flag)
		}
	}
	url := "redis://" + relay.Addr + "/other"
	wantCost(t, relay, cost{10, 60}, "begin\nmset"+pairs+"\ncommit", url)
	wantCost(t, relay, cost{10, 60}, "exec"+keys+" -- true", url)
	wantCost(t, relay, cost{30, 100}, "undo -y", url)
}

// The search for an old name does not read every key that the transaction has deleted.
func TestUndoOfOneKeyReadsFewOthers(t *testing.T) {
	relay := startCountedRedis(t)
	for i, c := range []struct {
		change, key string
		trips       int
	}{
		{"del -y --prefix k", "k7", 18},
		{"mv --prefix k new", "new7", 22},
		{"del -y --prefix k; set other w", "other", 28},
	} {
		url := fmt.Sprintf("redis://%s/db%d", relay.Addr, i)
		mustRunKvsh(t, "mset"+numberedText(" k%d v", 200), url)
		mustRunKvsh(t, c.change, url, "--atomic")
		wantCost(t, relay, cost{c.trips, 200}, "", url, "undo", c.key)
	}
}

func TestSyncReadsInBatches(t *testing.T) {
	relay := startCountedRedis(t)
	url, laptop := "redis://"+relay.Addr+"/app", filepath.Join(t.TempDir(), "laptop.kv")
	mustRunKvsh(t, "", url, "set", "a", "1")
	mustRunKvsh(t, "", laptop, "sync", "--once", url)
	for i, changed := range []string{url, laptop} {
		mustRunKvsh(t, numberedText(fmt.Sprintf("set k%%d %d\n", i), 500), changed)
		wantCost(t, relay, cost{50, 800}, "", laptop, "sync", "--once", url)
		wantCost(t, relay, cost{50, 800}, "", laptop, "sync", "--once", url)
	}
}
