package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"kvsh/scripts/etcdtest"
	"kvsh/scripts/redistest"
)

func TestLargeUndoOnRedis(t *testing.T) {
	checkSplitHints(t, "redis://"+redistest.Start(t, "--appendfsync", "no").Addr()+"/files", 17<<20)
}

func TestLargeUndoOnEtcd(t *testing.T) {
	checkSplitHints(t, "etcd://"+etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()+"/files", 220_000)
}

// checkSplitHints checks that an undo and a cp --prefix that are too large for a server say how to
// split them, and that the parts of the undo work. Four values of valueSize bytes must be too
// large, and two must fit.
func checkSplitHints(t *testing.T, url string, valueSize int) {
	wantHint := func(hint string, args ...string) {
		t.Helper()
		out, err := runKvsh("", append([]string{url}, args...)...)
		if err == nil || !strings.Contains(out, hint) {
			t.Errorf("%q = %v: %s\nwant the hint %q", args, err, out, hint)
		}
	}
	keys := []string{"doc:a1", "doc:a2", "doc:b1", "doc:b2"}
	for i, key := range keys {
		mustRunKvsh(t, strings.Repeat(fmt.Sprint(i), valueSize), url, "set", "--file", "-", key)
	}
	before := mustRunKvsh(t, "", url, "hash")

	wantHint("to both prefixes: doc:X copy:X", "cp", "--prefix", "doc:", "copy:")

	beforeDel := time.Now().Format(time.RFC3339Nano)
	mustRunKvsh(t, "", url, "del", "-y", "--prefix", "doc:")
	wantHint("each time: undo --rev 5 --prefix X", "undo")
	wantHint("each time: undo -f --at 4 --prefix doc:X", "undo", "-f", "--prefix", "doc:", "--at", beforeDel)
	mustRunKvsh(t, "", url, "--cf", "other", "set", "k", "v")
	wantHint("each time: undo --rev 5..6 --prefix X", "undo", "-y", "2")
	wantHint("--cf other", "--cf", "other", "undo", "-y", "2")
	mustRunKvsh(t, "", url, "undo")
	for _, prefix := range []string{"doc:a", "doc:b"} {
		mustRunKvsh(t, "", url, "undo", "--rev", "5", "--prefix", prefix)
	}
	if after := mustRunKvsh(t, "", url, "hash"); after != before {
		t.Errorf("after the parts, the hash is %s, want %s", after, before)
	}
}
