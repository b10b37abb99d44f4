package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"kvsh/engine"
	"kvsh/engine/remote"
	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"
)

// cutOff makes a server the replica of a master that cannot be reached.
func cutOff(t *testing.T, server *redistest.Server) {
	server.Ask("replicaof", "127.0.0.1", fmt.Sprint(storetest.RefusingPort(t)))
}

// A replica that has lost its master passes for no backup and answers no read, but its data can be
// rescued.
func TestCutOffReplica(t *testing.T) {
	t.Chdir(t.TempDir())
	master, replica := redistest.StartPair(t)
	masterURL, url := "redis://"+master.Addr()+"/app", "redis://"+replica.Addr()+"/app"
	mustRunKvsh(t, "", masterURL+"?loss=allow", "set", "a", "old")
	await(t, "the replication", func() bool { return replica.Ask("hget", "kvsh:{app}:head", "rev") == "1" })
	mustRunKvsh(t, "", url, "snapshot", "save", t.TempDir())
	cutOff(t, replica)
	mustRunKvsh(t, "", masterURL, "set", "a", "new")

	const lost = "has lost its master"
	must(t, os.Mkdir("backups", 0o700))
	for _, line := range []string{
		"URL get a", "URL set a 1", "URL snapshot save backups", "restore URL --to copy.kv",
		"URL snapshot save --dry-run dry.kvs", "URL-missing snapshot save missing.kvs",
		"URL snapshot save plain.kvs", "URL snapshot save --history history.kvs.gz",
	} {
		mustFail(t, 3, lost, strings.Fields("-q --wait 0 "+strings.ReplaceAll(line, "URL", url))...)
	}
	files, _ := filepath.Glob("*.kv*")
	saved, _ := filepath.Glob("backups/*")
	if got, want := fmt.Sprint(files, saved), "[history.kvs.gz plain.kvs] []"; got != want {
		t.Fatalf("the files are %s, want %s", got, want)
	}
	for _, file := range files {
		if got := mustRunKvsh(t, "", "-q", file, "get", "a"); got != "old" {
			t.Errorf("%s has %q, want old", file, got)
		}
	}

	both := "redis://" + replica.Addr() + "," + master.Addr() + "/app"
	if got := mustRunKvsh(t, "", "--wait", "0", both, "get", "a"); got != "new" {
		t.Errorf("with both hosts, get prints %q, want the value of the master", got)
	}
}

// A process that is already connected notices that the replica is cut off, and that it is back.
func TestReplicaIsCutOffLater(t *testing.T) {
	t.Parallel()
	master, replica := redistest.StartPair(t)
	mustRunKvsh(t, "", "redis://"+master.Addr()+"/app?acks=1", "set", "a", "1")
	await(t, "the replication", func() bool { return replica.Ask("hget", "kvsh:{app}:head", "rev") == "1" })
	db := openStore(t, "redis://"+replica.Addr()+"/app")
	get := func() error {
		_, err := engine.Get(t.Context(), db, "a")
		return err
	}
	must(t, get())

	cutOff(t, replica)
	await(t, "the refusal", func() bool { return errors.Is(get(), remote.ErrCutOff) })
	replica.Ask("replicaof", "127.0.0.1", fmt.Sprint(master.Port))
	await(t, "the reconnection", func() bool { return get() == nil })
}

// In a database that was created without acks=N, a write does not depend on the replicas.
func TestWriteIgnoresReplicas(t *testing.T) {
	t.Parallel()
	master, replica := redistest.StartPair(t)
	url := "redis://" + master.Addr() + "/app"
	mustRunKvsh(t, "", url+"?loss=allow", "init")
	master.Ask("acl", "setuser", "default", "-wait")
	replica.Signal(syscall.SIGSTOP)
	mustRunKvsh(t, "", url, "incr", "n")
	replica.Kill()
	mustRunKvsh(t, "", url, "incr", "n")
}
