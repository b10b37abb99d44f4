package main

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/scripts/redistest"
)

// Reads and dry runs need only read access, and attempt no write, before and after the first sync.
func TestReadOnlyACL(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no")
	server.Ask("acl", "setuser", "reader", "on", "nopass", "~*", "+@read", "+eval", "+evalsha", "+info", "+time")
	writer, reader := "redis://"+server.Addr()+"/app", "redis://reader@"+server.Addr()+"/app"
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("in.csv", []byte("key,value\nn,7\nnew,8\n"), 0o600))
	mustRunKvsh(t, "", "a.kv", "set", "local", "1")
	mustRunKvsh(t, "set n 1\nsnapshot save old.kvs\nset doc '{\"a\":1}' --ttl 1d\nset n 2\nset n 3\nundo\n", writer)

	lines := []string{
		"a.kv sync --dry-run URL", "a.kv sync --dry-run --create URL", "a.kv sync --dry-run --create URL-new",
		"a.kv sync --dry-run -- kvsh URL sync --stdio", "URL-new sync --dry-run --create a.kv",
		"restore --dry-run old.kvs --to URL-new", "restore --history URL --to FILE.kv",
	}
	for _, read := range []string{
		"get n", "get --at 1 n", "show doc", "exists n", "ttl doc", "list -v", "list -w a=1", "count", "grep 1", "stats", "sum a",
		"log", "history n", "diff URL", "tree", "export", "hash", "info", "config", "conflicts", "snapshot save FILE.kvs", "exec n -- true",
	} {
		lines = append(lines, "URL "+read)
	}
	for _, write := range []string{
		"set n 9", "incr n", "set --append n 0", "mset x 1", "del n", "del --all", "mv n m", "cp n m", "expire n 1h", "edit n -- tr 2 5",
		"import in.csv", "import --delete in.csv", "undo --at 1", "redo", "forget doc", "restore old.kvs --key n",
		"compact", "compact --keep 0s", "config history.keep 1d", "sync a.kv",
	} {
		lines = append(lines, "URL --dry-run "+write)
	}

	for _, phase := range []string{"before", "after"} {
		for _, line := range lines {
			args := strings.Fields(strings.NewReplacer("URL", reader, "FILE", phase).Replace(line))
			out, err := runKvsh("", args...)
			if denied := server.Ask("acl", "log"); err != nil || denied != "" {
				t.Errorf("%s the first sync, kvsh %s = %v: %sACL LOG: %.80q", phase, line, err, out, denied)
				server.Ask("acl", "log", "reset")
			}
		}
		mustRunKvsh(t, "", writer, "sync", "--once", "--create", "b.kv")
	}
}

// A preview stores no ID, and shows the same changes as it would with one. The writes of a copy
// from before the first sync have no origin, and must not be confused with the server's writes.
func TestPreviewWithoutID(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		url := server + "/app"
		t.Chdir(t.TempDir())
		mustRunKvsh(t, "set same 1\nset both 1\nset there 1\nset gone 1\nsnapshot save s.kvs\nincr both\nincr there\ndel gone\n", url)
		mustRunKvsh(t, "", "restore", "s.kvs", "--to", "a.kv")
		mustRunKvsh(t, "", "a.kv", "incr", "both")
		got := mustRunKvsh(t, "", "a.kv", "sync", "--dry-run", url)

		db := openStore(t, url)
		must(t, db.View(t.Context(), func(tx engine.Tx) error {
			e, err := history.LastVersion(tx, "", "same")
			if e.Origin != 0 {
				t.Errorf("the preview has stored the ID %d", e.Origin)
			}
			return err
		}))
		_, err := db.ID(t.Context())
		must(t, err)
		if want := mustRunKvsh(t, "", "a.kv", "sync", "--dry-run", url); got != want {
			t.Errorf("without an ID, the preview is %q, want %q", got, want)
		}
	})
}

// A missing key does not lead the client away from the master that has the database.
func TestMissingKeysOnTwoMasters(t *testing.T) {
	t.Parallel()
	start := func(firstSlot int) *redistest.Server {
		s := redistest.Start(t, "--appendfsync", "no", "--cluster-enabled", "yes")
		command := []string{"cluster", "addslots"}
		for i := range 8192 {
			command = append(command, strconv.Itoa(firstSlot+i))
		}
		s.Ask(command...)
		return s
	}
	own, other := start(0), start(8192) // The names app and b belong to own, and a to other.
	own.Ask("cluster", "meet", "127.0.0.1", fmt.Sprint(other.Port))
	for _, s := range []*redistest.Server{own, other} {
		await(t, "the cluster", func() bool { return strings.Contains(s.Ask("cluster", "info"), "cluster_state:ok") })
	}
	url := "redis://" + own.Addr() + "/app"
	mustRunKvsh(t, "", url, "set", "k", "v")

	onlyThisConnection := regexp.MustCompile(`total_connections_received:1\b`)
	for _, line := range []string{"get a", "get k a", "show a", "ttl a", "del a", "mv a c", "cp a c", "expire a 1h", "history a", "get b"} {
		other.Ask("config", "resetstat")
		wantFailure(t, 1, "", append([]string{url}, strings.Fields(line)...)...)
		if !onlyThisConnection.MatchString(other.Ask("info", "stats")) {
			t.Errorf("%s connects to the other master", line)
		}
	}

	own.Ask("set", "b", "foreign")
	wantFailure(t, 1, "the server has a key of that name", url, "get", "b")
}
