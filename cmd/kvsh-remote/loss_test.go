package main

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"kvsh/engine"
	"kvsh/engine/remote"
	"kvsh/engine/remote/transfer"
	"kvsh/scripts/redistest"
)

// unsafeServers start a server that could lose writes, for the reason that the refusal gives.
var unsafeServers = map[string]func(t *testing.T) *redistest.Server{
	"no append-only file": func(t *testing.T) *redistest.Server { return redistest.Start(t, "--appendonly", "no") },
	"evicts keys": func(t *testing.T) *redistest.Server {
		return redistest.Start(t, "--maxmemory", "50mb", "--maxmemory-policy", "allkeys-lru")
	},
	"may take over": func(t *testing.T) *redistest.Server {
		master, _ := redistest.StartPair(t)
		return master
	},
	"INFO does not show": func(t *testing.T) *redistest.Server {
		return redistest.Start(t, "--user", "default", "on", "nopass", "~*", "+@all", "-info")
	},
}

// No command creates a database on a server that could lose writes, unless the URL allows that.
func TestNoNewDatabaseOnUnsafeServer(t *testing.T) {
	for reason, start := range unsafeServers {
		t.Run(reason, func(t *testing.T) { checkNoNewDatabase(t, start(t), reason) })
	}
}

func checkNoNewDatabase(t *testing.T, server *redistest.Server, reason string) {
	t.Chdir(t.TempDir())
	url := "redis://" + server.Addr() + "/app"
	mustRunKvsh(t, "set a 1\nsnapshot save saved.kvs\n", "local.kv")
	must(t, os.WriteFile("in.json", []byte(`{"a": 1}`), 0o600))

	for _, line := range []string{
		"URL init", "URL set a 1", "URL import in.json", "restore saved.kvs --to URL", "restore --history local.kv --to URL",
		"local.kv sync --once --create URL", "URL sync --once --create local.kv",
	} {
		args := strings.Fields(strings.ReplaceAll(line, "URL", url))
		mustFail(t, 6, reason, append([]string{"-q"}, args...)...)
		mustFail(t, 6, url+"?loss=allow", append([]string{"--dry-run"}, args...)...)
	}
	mustFail(t, 6, reason, url, "-c", "begin; set a 1; commit")
	mustFail(t, 6, reason, url, "lock", "job", "--", "true")
	mustFail(t, 6, reason, url, "config", "history.keep", "1y")
	db := openStore(t, url)
	for call, err := range map[string]error{
		"Set":     engine.Set(t.Context(), db, "a", nil),
		"Restore": db.Restore(t.Context(), new(transfer.Image)),
	} {
		if !errors.Is(err, remote.ErrUnsafe) {
			t.Errorf("%s() = %v, want %v", call, err, remote.ErrUnsafe)
		}
	}
	if out, _ := runKvsh("", url, "count"); !strings.Contains(out, "no database at") {
		t.Errorf("a read prints %q, want only that the database is missing", out)
	}
	if keys := server.Ask("keys", "*"); keys != "" {
		t.Errorf("the refused commands have left the keys %q", keys)
	}

	for _, option := range []string{"loss", "eviction"} {
		mustFail(t, 2, "the only value", url+"?"+option+"=no", "set", "a", "1")
		mustRunKvsh(t, "", "--dry-run", url+"?"+option+"=allow", "import", "in.json")
		if out := mustRunKvsh(t, "", url+"?"+option+"=allow", "incr", "n"); strings.Contains(out, "may evict") {
			t.Errorf("with %s=allow, incr prints %q", option, out)
		}

		// The database works without the option. But after a loss, the counter does not begin again.
		mustRunKvsh(t, "incr n\nlock job -- true\nconfig history.keep 1y\ninit\n", url)
		server.Ask("flushall")
		mustFail(t, 6, reason, url, "incr", "n")
	}
}

// suggestions returns the commands that kvsh suggests when it refuses to create a database.
func suggestions(t *testing.T, args ...string) (lines []string) {
	t.Helper()
	out, err := runKvsh("", args...)
	if err == nil || strings.Contains(out, "hunter2") {
		t.Fatalf("kvsh %q = %v: %s; want a refusal without the password", args, err, out)
	}
	for line := range strings.Lines(out) {
		if command, ok := strings.CutPrefix(line, "      "); ok {
			lines = append(lines, command)
		}
	}
	return lines
}

func paste(t *testing.T, line, stdin string) {
	t.Helper()
	c := exec.Command("sh", "-c", line)
	c.Stdin = strings.NewReader(stdin)
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", line, err, out)
	}
}

// The commands in a refusal work as they stand, wherever the URL and the password come from.
func TestRefusalShowsTheWay(t *testing.T) {
	server := redistest.Start(t, "--appendonly", "no", "--maxmemory", "50mb", "--maxmemory-policy", "allkeys-lru", "--requirepass", "hunter2")
	url := "redis://" + server.Addr()
	t.Setenv("KVSH_DB", "redis://:hunter2@"+server.Addr()+"/variable")
	for name, args := range map[string][]string{
		"variable": {"set", "a", "1"},
		"argument": {url + "/argument", "set", "a", "1"},
		"flag":     {"--db=" + url + "/flag", "set", "a", "1"},
		"script":   {url + "/script", "-c", "set a 1"},
	} {
		lines := suggestions(t, args...)
		paste(t, lines[len(lines)-1], "")
		// A script cannot be repeated in one line, so its hint only creates the database.
		want := "1\n"
		if name == "script" {
			want = "0\n"
		}
		if got := mustRunKvsh(t, "", "-q", url+"/"+name, "count"); got != want {
			t.Errorf("after %q, count prints %q, want %q", lines[len(lines)-1], got, want)
		}
	}

	// A client that has been refused notices that the server has become safe.
	t.Setenv("KVSH_PASSWORD", "hunter2")
	db := openStore(t, url+"/safe")
	if err := engine.Set(t.Context(), db, "a", nil); !errors.Is(err, remote.ErrUnsafe) {
		t.Fatalf("Set() = %v, want %v", err, remote.ErrUnsafe)
	}
	for _, line := range suggestions(t, url+"/safe", "init")[:2] {
		paste(t, line, "hunter2\n")
	}
	await(t, "the first write", func() bool { return engine.Set(t.Context(), db, "a", nil) == nil })
}

// The master's settings count, even if the URL lists a replica first.
func TestReplicaDoesNotSpeakForMaster(t *testing.T) {
	t.Parallel()
	master, replica := redistest.StartPair(t)
	await(t, "the replication", func() bool { return strings.Contains(replica.Ask("info"), "master_link_status:up") })
	master.Ask("config", "set", "appendonly", "no")
	mustFail(t, 6, "no append-only file", "redis://"+replica.Addr()+","+master.Addr()+"/app?acks=1", "set", "a", "1")
	mustFail(t, 6, "read-only", "redis://"+replica.Addr()+"/app?acks=1", "set", "a", "1")
}

// The acks=N of the URL that creates a database binds every client, until config changes it.
func TestStoredAcks(t *testing.T) {
	t.Chdir(t.TempDir())
	master, replica := redistest.StartPair(t)
	server := "redis://" + master.Addr()
	url := server + "/app"
	paste(t, suggestions(t, url, "set", "a", "1")[0], "")
	mustRunKvsh(t, "", url, "snapshot", "save", "--history", "saved.kvs")
	mustRunKvsh(t, "", "restore", "--history", "saved.kvs", "--to", server+"/restored?acks=1")
	mustRunKvsh(t, "", "restore", "--history", url, "--to", server+"/moved?loss=allow")
	mustRunKvsh(t, "", server+"/moved?acks=1", "set", "a", "2")
	for name, want := range map[string]string{"app": "1\n", "restored": "1\n", "moved": "0\n"} {
		if got := mustRunKvsh(t, "", server+"/"+name, "config", "acks"); got != want {
			t.Errorf("%s has acks %q, want %q", name, got, want)
		}
	}

	replica.Signal(syscall.SIGSTOP)
	mustFail(t, 3, "only 0 of 1 replicas", url, "set", "a", "2")
	replica.Kill()
	master.Ask("client", "kill", "type", "replica")
	const tooFew = "too few replicas"
	for _, address := range []string{url, url + "?loss=allow"} {
		mustFail(t, 3, tooFew, "--wait", "0", address, "set", "a", "3")
		mustFail(t, 3, tooFew, "--wait", "0", address, "lock", "job", "--", "true")
		mustRunKvsh(t, "", address, "get", "a")
	}

	mustFail(t, 2, "not a number of replicas", url, "config", "acks", "all")
	mustFail(t, 2, "not a number of replicas", url, "--dry-run", "config", "acks", "all")
	mustFail(t, 2, "unknown setting", "local.kv", "-c", "set a 1; config acks 1")
	mustRunKvsh(t, "", url, "--dry-run", "config", "acks", "0")
	db := openStore(t, url)
	if err := engine.Set(t.Context(), db, "a", nil); !errors.Is(err, engine.ErrUnavailable) {
		t.Errorf("Set() without a replica = %v, want %v", err, engine.ErrUnavailable)
	}
	mustRunKvsh(t, "", url, "config", "acks", "0")
	must(t, engine.Set(t.Context(), db, "a", nil))
	mustFail(t, 3, tooFew, "--wait", "0", url+"?acks=1", "set", "a", "4")
}

// A database keeps working when its server becomes a cache, and safe settings refuse nothing.
func TestExistingDatabaseOnCache(t *testing.T) {
	t.Chdir(t.TempDir())
	server := redistest.Start(t, "--appendfsync", "no", "--maxmemory-policy", "allkeys-lru")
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
