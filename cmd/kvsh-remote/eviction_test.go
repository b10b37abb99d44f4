package main

import (
	"os"
	"strings"
	"testing"

	"kvsh/scripts/redistest"
)

// No command creates a database on a server that may evict it, unless the URL allows that.
func TestNoNewDatabaseOnCache(t *testing.T) {
	t.Chdir(t.TempDir())
	server := redistest.Start(t, "--appendonly", "no", "--maxmemory", "50mb", "--maxmemory-policy", "allkeys-lru")
	url := "redis://" + server.Addr() + "/app"
	mustRunKvsh(t, "set a 1\nsnapshot save saved.kvs\n", "local.kv")
	must(t, os.WriteFile("in.json", []byte(`{"a": 1}`), 0o600))

	const refusal = "eviction=allow"
	for _, line := range []string{
		"URL init", "URL set a 1", "URL import in.json", "restore saved.kvs --to URL",
		"local.kv sync --once --create URL", "URL sync --once --create local.kv",
	} {
		args := strings.Fields(strings.ReplaceAll(line, "URL", url))
		mustFail(t, 6, refusal, args...)
		mustFail(t, 6, refusal, append([]string{"--dry-run"}, args...)...)
	}
	mustFail(t, 6, refusal, url, "-c", "begin; set a 1; commit")
	mustFail(t, 6, refusal, url, "lock", "job", "--", "true")
	mustFail(t, 6, refusal, url, "config", "history.keep", "1y")
	if keys := server.Ask("keys", "*"); keys != "" {
		t.Errorf("the refused commands have left the keys %q", keys)
	}

	mustFail(t, 2, "the only value", url+"?eviction=no", "set", "a", "1")
	mustRunKvsh(t, "", "--dry-run", url+"?eviction=allow", "import", "in.json")
	if out := mustRunKvsh(t, "", url+"?eviction=allow", "incr", "n"); strings.Contains(out, "may evict") {
		t.Errorf("with the option, incr prints %q", out)
	}

	// After an eviction, the counter does not begin again.
	server.Ask("flushall")
	mustFail(t, 6, refusal, url, "incr", "n")
}

// A database keeps working when its server becomes a cache, and safe settings refuse nothing.
func TestExistingDatabaseOnCache(t *testing.T) {
	t.Chdir(t.TempDir())
	server := redistest.Start(t, "--appendonly", "no", "--maxmemory-policy", "allkeys-lru")
	url := "redis://" + server.Addr() + "/app"
	mustRunKvsh(t, "", url+"-without-limit", "set", "a", "1")
	server.Ask("config", "set", "maxmemory-policy", "volatile-lru")
	server.Ask("config", "set", "maxmemory", "50mb")
	mustRunKvsh(t, "", url, "set", "a", "1")

	server.Ask("config", "set", "maxmemory-policy", "allkeys-lru")
	if out := mustRunKvsh(t, "", url, "set", "a", "2"); !strings.Contains(out, "may evict this database") {
		t.Errorf("set prints %q, want a note", out)
	}
	mustRunKvsh(t, "lock job -- true\nconfig history.keep 1y\nsnapshot save saved.kvs\nsync --once --create synced.kv\n", url)
	mustRunKvsh(t, "", "restore", "--history", url, "--to", "moved.kv")
}
