package main

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvsh/scripts/etcdtest"
	"kvsh/scripts/redistest"
	"kvsh/scripts/testenv"
)

// runKvsh runs kvsh with an input, and returns all that it prints.
func runKvsh(stdin string, args ...string) (string, error) {
	c := exec.Command("kvsh", args...)
	c.Stdin = strings.NewReader(stdin)
	out, err := c.CombinedOutput()
	return string(out), err
}

func mustRunKvsh(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	out, err := runKvsh(stdin, args...)
	if err != nil {
		t.Fatalf("kvsh %q: %v: %s", args, err, out)
	}
	return out
}

// mustFail runs kvsh, and checks that it exits with a status and prints a text.
func mustFail(t *testing.T, status int, text string, args ...string) {
	t.Helper()
	out, err := runKvsh("", args...)
	exited, ok := errors.AsType[*exec.ExitError](err)
	if !ok || exited.ExitCode() != status || !strings.Contains(out, text) {
		t.Errorf("kvsh %q: %v: %s; want status %d and %q", args, err, out, status, text)
	}
}

// A value that is too large for etcd is named by every sync until it is replaced, and the other keys arrive.
func TestValueTooLargeForEtcd(t *testing.T) {
	url := "etcd://" + etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts() + "/notes"
	db := filepath.Join(t.TempDir(), "a.kv")
	mustRunKvsh(t, strings.Repeat("x", 2_000_000), db, "set", "--file", "-", "photo")
	for _, key := range []string{"first", "second"} {
		mustRunKvsh(t, "", db, "set", key, "1")
		if out, err := runKvsh("", db, "sync", "--once", "--create", url); err == nil || !strings.Contains(out, `"photo" is too large`) {
			t.Errorf("sync = %v: %s", err, out)
		}
		mustRunKvsh(t, "", url, "exists", key)
	}
	mustRunKvsh(t, "", db, "set", "photo", "small")
	mustRunKvsh(t, "", db, "sync", "--once", url)
	mustRunKvsh(t, "", url, "exists", "photo")
}

// The suggested --batch works for new keys, and again when it replaces their values.
func TestSuggestedBatchFitsEtcd(t *testing.T) {
	url := "etcd://" + etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts() + "/notes"
	table := func(letter string) string {
		var rows strings.Builder
		rows.WriteString("key,value\n")
		for i := range 600 {
			fmt.Fprintf(&rows, "doc:%d,%s\n", i, strings.Repeat(letter, 2000))
		}
		return rows.String()
	}
	out, _ := runKvsh(table("a"), url, "import")
	batch := regexp.MustCompile(`--batch (\d{3}) `).FindStringSubmatch(out)
	if batch == nil {
		t.Fatalf("import says %q, want a hint with a --batch of at least 100", out)
	}
	for _, letter := range []string{"a", "b"} {
		mustRunKvsh(t, table(letter), url, "import", "--batch", batch[1])
	}
}

// An undo after a sync does not look up the sync metadata of all keys.
func TestUndoAfterSync(t *testing.T) {
	checkCallsOfUndo(t, 100, "undo", "-y")
	checkCallsOfUndo(t, 115, "undo") // It first looks up the author of the transaction.
}

// A rekey of a synced database writes sync metadata, but undo does not skip it as a sync.
func TestUndoOfRekeyAfterSync(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	url := "redis://" + redistest.Start(t, "--appendfsync", "no").Addr() + "/shop"
	mustRunKvsh(t, "token", url, "set", "--secret", "api")
	mustRunKvsh(t, "", url, "sync", "--create", "--once", filepath.Join(t.TempDir(), "copy.kv"))
	mustRunKvsh(t, "", url, "set", "note", "important")
	mustRunKvsh(t, "", url, "rekey", "--new-key")
	mustRunKvsh(t, "", url, "undo")
	mustRunKvsh(t, "", url, "exists", "note")
}

func checkCallsOfUndo(t *testing.T, maxCalls int, line ...string) {
	server := redistest.Start(t, "--appendfsync", "no")
	url := "redis://" + server.Addr() + "/shop"
	calls := func() int {
		n, _ := strconv.Atoi(regexp.MustCompile(`total_commands_processed:(\d+)`).FindStringSubmatch(server.Ask("INFO", "stats"))[1])
		return n
	}
	var lines bytes.Buffer
	for i := range 1000 {
		fmt.Fprintf(&lines, "set order:%d x\n", i)
	}
	mustRunKvsh(t, lines.String(), url, "--atomic")
	mustRunKvsh(t, "", url, "set", "mistake", "1")
	mustRunKvsh(t, "", url, "sync", "--create", "--once", filepath.Join(t.TempDir(), "copy.kv"))
	before := calls()
	mustRunKvsh(t, "", append([]string{url}, line...)...)
	if n := calls() - before; n > maxCalls {
		t.Errorf("%q makes %d calls, want at most %d", line, n, maxCalls)
	}
	if _, err := runKvsh("", url, "exists", "mistake"); err == nil {
		t.Error("the write is not undone")
	}
}

// A key that another program wrote is not found, and the hint says why.
func TestForeignKey(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no")
	url := "redis://" + server.Addr() + "/0"
	server.Ask("SET", "session:1", "ada")
	mustRunKvsh(t, "", url, "set", "own", "1")
	if out, _ := runKvsh("", url, "get", "session:1"); !strings.Contains(out, "the server has a key of that name") {
		t.Errorf("get prints %q", out)
	}
}

// A running sync with --create fills a server again that comes back empty.
func TestServerComesBackEmpty(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no")
	url := "redis://" + server.Addr() + "/notes"
	db := filepath.Join(t.TempDir(), "a.kv")
	mustRunKvsh(t, "", db, "set", "k", "v")
	running := exec.Command("kvsh", db, "sync", "--create", url)
	if err := running.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { running.Process.Kill(); running.Wait() }()
	awaitKey := func() {
		t.Helper()
		for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
			out, err := runKvsh("", url, "exists", "k")
			if err == nil {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("the key does not arrive: %s", out)
			}
		}
	}
	awaitKey()
	server.Kill()
	server.Lose()
	server.Restart()
	awaitKey()
}

// A write to a full server names the command that makes room.
func TestFullServerHint(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no")
	url := "redis://" + server.Addr() + "/prices"
	for range 3 {
		mustRunKvsh(t, strings.Repeat("x", 2_000_000), url, "set", "--file", "-", "page")
	}
	server.Ask("config", "set", "maxmemory", "8mb")
	out, err := runKvsh("", url, "set", "page", "small")
	if err == nil || !strings.Contains(out, "is out of memory") || !strings.HasSuffix(out, url+" compact --keep 0s\n") {
		t.Fatalf("set = %v: %s", err, out)
	}
	mustRunKvsh(t, "", url, "compact", "--keep", "0s")
	mustRunKvsh(t, "", url, "set", "page", "small")
}

// In the URLs of other Redis clients, a number selects a database of the server.
func TestNumberAsName(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no")
	for name, want := range map[string]bool{"1": true, "0": false, "app1": false, "app/3": false} {
		out := mustRunKvsh(t, "", "redis://"+server.Addr()+"/"+name, "set", "a", "1")
		if strings.Contains(out, "Redis database 0") != want {
			t.Errorf("the first write to %s prints %q", name, out)
		}
	}
}

// Commands report a version that another program has overwritten, instead of leaving its key out.
func TestDamagedVersion(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no")
	url := "redis://" + server.Addr() + "/app"
	mustRunKvsh(t, "", url, "set", "a", "1")
	server.Ask("eval", `redis.call('HSET', KEYS[1], '\0a', 'garbage')`, "1", "kvsh:{app}:data")
	for _, line := range []string{"get a", "count", "export"} {
		out, err := runKvsh("", url, "-c", line)
		if fmt.Sprint(err) != "exit status 4" || !strings.HasSuffix(out, "key \"a\": set the key again to replace it\n") {
			t.Errorf("%s = %v: %s", line, err, out)
		}
	}
	for _, line := range []string{"set a 2", "log", "history a", "del a", "compact --keep 0s"} {
		mustRunKvsh(t, "", url, "-c", line)
	}
}

// With acks, a write that finds nothing to change warns if the replica does not confirm the data. A read does not.
func TestUnchangedWriteAwaitsReplicas(t *testing.T) {
	t.Parallel()
	const orders = "key,value\norder,paid\n"
	master, replica := redistest.StartPair(t)
	url := "redis://" + master.Addr() + "/shop"
	plain, acked := url+"?loss=allow", url+"?acks=1"
	replica.Signal(syscall.SIGSTOP)
	mustRunKvsh(t, orders, plain, "import", "-")
	for _, test := range []struct {
		args  []string
		warns bool
	}{
		{[]string{acked, "import", "-"}, true},
		{[]string{acked, "edit", "order", "--", "cat"}, true},
		{[]string{acked, "--atomic", "-c", "edit order -- cat"}, true},
		{[]string{acked, "--atomic", "-c", "get order"}, false},
		{[]string{acked, "--dry-run", "import", "-"}, false},
		{[]string{plain, "import", "-"}, false},
	} {
		out := mustRunKvsh(t, orders, append([]string{"-q"}, test.args...)...)
		if strings.Contains(out, "only 0 of 1 replicas") != test.warns {
			t.Errorf("kvsh %q prints %q, want a warning: %v", test.args, out, test.warns)
		}
	}

	replica.Signal(syscall.SIGCONT)
	deadline := time.Now().Add(2 * time.Minute) // On a busy machine, the replica may need more than a second.
	for mustRunKvsh(t, orders, "-q", acked, "import", "-") != "" {
		if time.Now().After(deadline) {
			t.Fatal("import still warns although the replica is back")
		}
	}
	if rev := replica.Ask("hget", "kvsh:{shop}:head", "rev"); rev != "1" {
		t.Errorf("the replica is at revision %q, want 1", rev)
	}
}

// A warning comes before history has filled etcd, no history is lost, and the advice ends the warnings.
func TestNearlyFullEtcd(t *testing.T) {
	t.Parallel()
	etcdctl := testenv.Need(t, "etcdctl")
	host := etcdtest.Start(t, 1, "--unsafe-no-fsync", "--quota-backend-bytes", fmt.Sprint(16<<20)).Hosts()
	url := "etcd://" + host + "/app"
	write := func() (said string) {
		var lines strings.Builder
		for i := range 100 {
			fmt.Fprintf(&lines, "set k %03d%s\n", i, strings.Repeat("x", 3000))
		}
		return mustRunKvsh(t, lines.String(), "-q", url)
	}
	said := ""
	for said == "" { // a full etcd ends the test
		said = write()
	}
	if !regexp.MustCompile(`^warning: etcd is [7-9]\d% full.*history.keep.*\n$`).MatchString(said) {
		t.Fatalf("the writes print %q, want one warning", said)
	}
	if first := mustRunKvsh(t, "", url, "get", "--at", "1", "k"); !strings.HasPrefix(first, "000") {
		t.Errorf("the first value begins with %.3q, want 000", first)
	}

	mustRunKvsh(t, "", "-y", url, "compact", "--keep", "1ms")
	ask := func(args ...string) []byte {
		out, err := exec.Command(etcdctl, append([]string{"--endpoints", host, "--command-timeout", "5m"}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("etcdctl %q: %v: %s", args, err, out)
		}
		return out
	}
	revision := regexp.MustCompile(`"revision":(\d+)`).FindSubmatch(ask("endpoint", "status", "-w", "json"))[1]
	ask("compact", "--physical", string(revision))
	ask("defrag")
	if said := write(); said != "" {
		t.Errorf("after the compaction, the writes print %q", said)
	}
}
