package main

import (
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvsh/scripts/redistest"
	"kvsh/scripts/search"
)

// Three copies sync through a server that is killed again and again, and that loses all its data every other time. In the
// end each copy has the latest write of every key.
func TestSyncThroughRedis(t *testing.T) {
	deaths := 2
	if search.Budget(t) > time.Minute {
		deaths = 20
	}
	r := search.Rand(t)
	server, dir := redistest.Start(t), t.TempDir()
	url := "redis://" + server.Addr() + "/notes"
	run := func(args ...string) string {
		out, err := exec.Command("kvsh", args...).CombinedOutput()
		if err != nil {
			t.Fatalf("kvsh %q: %v: %s", args, err, out)
		}
		return string(out)
	}
	var copies []string
	for i := range 3 {
		path := filepath.Join(dir, fmt.Sprintf("%d.kv", i))
		run("-q", path, "set", "first", "1")
		c := exec.Command("kvsh", "-q", path, "sync", "--create", url)
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() { c.Process.Kill(); c.Wait() }()
		copies = append(copies, path)
	}
	latest := map[string]string{"first": "1"}
	writes := 0
	for death := range deaths {
		for end := time.Now().Add(time.Duration(r.IntN(1000)) * time.Millisecond); time.Now().Before(end); writes++ {
			db, key := copies[r.IntN(len(copies))], fmt.Sprint("k", r.IntN(20))
			if r.IntN(4) == 0 {
				run("-q", db, "set", key, "x") // del would fail if the key has not arrived here yet
				run("-q", db, "del", key)
				delete(latest, key)
				continue
			}
			latest[key] = fmt.Sprint(writes)
			run("-q", db, "set", key, latest[key])
		}
		server.Kill()
		if death%2 == 0 {
			server.Lose()
		}
		server.Restart()
	}
	for range 2 {
		for _, db := range copies {
			run("-q", db, "sync", "--once", "--create", url)
		}
	}
	for _, db := range append(copies, url) {
		got := map[string]string{}
		for line := range strings.Lines(run(db, "list", "-v")) {
			key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
			got[key] = value
		}
		if !maps.Equal(got, latest) {
			t.Errorf("%s has %v, want %v", db, got, latest)
		}
	}
	t.Logf("%d writes, the server died %d times", writes, deaths)
}
