package main

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/remote/store"
	"kvsh/engine/remote/transfer"
	"kvsh/engine/setting"
	"kvsh/scripts/etcdtest"
	"kvsh/scripts/redistest"
	"kvsh/scripts/search"
	"kvsh/scripts/storetest"
)

// imageOf returns a backup of revision 1 without history.
func imageOf(newest func(put func(engine.Entry) error) error) *transfer.Image {
	return &transfer.Image{Rev: 1, Stamp: 1, Keep: setting.DefaultKeep, Newest: newest}
}

func savedEntry(family, key, value string) engine.Entry {
	return engine.Entry{Key: family + "\x00" + key, Value: []byte(value), Size: len(value), Rev: 1, Stamp: 1}
}

// wantFailure runs kvsh, and checks its exit status and a part of its message.
func wantFailure(t *testing.T, status int, text string, args ...string) string {
	t.Helper()
	out, err := runKvsh("", args...)
	if fmt.Sprint(err) != fmt.Sprint("exit status ", status) || !strings.Contains(out, text) {
		t.Fatalf("kvsh %q = %v, %.500q, want status %d and %q", args, err, out, status, text)
	}
	return out
}

func wantSame(t *testing.T, script, db, source string) {
	t.Helper()
	if got, want := mustRunKvsh(t, script, "-q", db), mustRunKvsh(t, script, "-q", source); got != want {
		t.Fatalf("%q in %s = %.500q, want %.500q", script, db, got, want)
	}
}

// A first import of any size travels as a state, which nothing can go behind. A later one is refused, and the hint works.
func TestMoveOfLargeImports(t *testing.T) {
	url, r := "etcd://"+etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()+"/feed", search.Rand(t)
	t.Chdir(t.TempDir())
	mustRunKvsh(t, `{"key":"k","value":"first"}`+"\n"+randomRecords(r, 2500, 1000), "a.kv", "import")
	mustRunKvsh(t, "", "a.kv", "set", "k", "second")
	mustRunKvsh(t, "", "restore", "--history", "a.kv", "--to", url)
	for _, line := range []string{"undo -y 2", "undo -y --rev 1", "watch --after 0 -n 1"} {
		wantFailure(t, 1, "history begins at revision 1", append([]string{url}, strings.Fields(line)...)...)
	}
	mustRunKvsh(t, "", url, "snapshot", "save", "--history", "next.kvs")
	wantSame(t, "hash --at 1; hash", "next.kvs", "a.kv")

	mustRunKvsh(t, randomRecords(r, 2500, 1000), "a.kv", "import")
	url += "2"
	said := wantFailure(t, 6, "revision 3 is too large", "restore", "--history", "a.kv", "--to", url)
	wantFailure(t, 3, "no database", url, "count")
	_, commands, _ := strings.Cut(said, "\n      ")
	if out, err := exec.Command("sh", "-ec", commands).CombinedOutput(); err != nil {
		t.Fatalf("%s = %v: %s", commands, err, out)
	}
	wantSame(t, "hash; get --json k", url, "a.kv")
	wantSame(t, "history k", "a-history.kvs", "a.kv")
}

// syncedCopies makes a.kv and its copy b.kv in a new working directory. The sync metadata of their
// first sync is too large for etcd.
func syncedCopies(t *testing.T) {
	t.Chdir(t.TempDir())
	r := search.Rand(t)
	var records strings.Builder
	for range 2500 {
		fmt.Fprintf(&records, `{"key":"%0800x","value":"v"}`+"\n", r.Uint64())
	}
	for _, key := range []string{"w", "x", "y", "z"} { // These sort last, so their sync metadata stays out of the log.
		fmt.Fprintf(&records, `{"key":%q,"value":"v"}`+"\n", key)
	}
	mustRunKvsh(t, records.String(), "a.kv", "import")
	mustRunKvsh(t, "", "a.kv", "sync", "--once", "--create", "b.kv")
}

// wantSync runs a sync, which must transfer exactly the given numbers of keys, without a conflict.
func wantSync(t *testing.T, db, peer string, received, sent int) {
	t.Helper()
	want := fmt.Sprintf("in sync: %d keys received, %d sent\n", received, sent)
	if said := mustRunKvsh(t, "", db, "sync", "--once", peer); said != want {
		t.Fatalf("the sync of %s with %s says %q, want %q", db, peer, said, want)
	}
	wantSame(t, "hash", db, peer)
}

// The sync metadata of a first sync does not prevent a move, and peers get exactly the writes that
// they lack.
func TestMoveAfterLargeSync(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		url := server + "/synced"
		syncedCopies(t)
		mustRunKvsh(t, "", "b.kv", "sync", "--once", "--create", "behind.kv")
		mustRunKvsh(t, "", "a.kv", "sync", "--once", "behind.kv")
		mustRunKvsh(t, "set w 2; del x; sync --once b.kv; set y 2; del z", "a.kv")
		mustRunKvsh(t, "", "restore", "--history", "a.kv", "--to", url)
		mustRunKvsh(t, "", url, "snapshot", "save", "--history", "next.kvs")
		mustRunKvsh(t, "", "restore", "--history", "next.kvs", "--to", url+"2")
		mustRunKvsh(t, "", "restore", "--history", url+"2", "--to", "back.kv")
		mustRunKvsh(t, "", "back.kv", "check")
		for _, db := range []string{url, url + "2", "back.kv"} {
			wantSame(t, "hash --at 1; hash --at 2; hash; diff 1; log -n 4; undo --dry-run 4", db, "a.kv")
			for rev, want := range map[engine.Rev]int{1: 0, 2: 2504} {
				if got := syncMetadataAt(t, db, rev); got != want {
					t.Errorf("%s has %d keys of sync metadata at revision %d, want %d", db, got, rev, want)
				}
			}
			wantFailure(t, 1, "undo", db, "undo", "--dry-run", "6") // Only five transactions are not syncs.
		}
		wantSync(t, "b.kv", url, 2, 0)
		wantSync(t, "behind.kv", url, 4, 0)
		mustRunKvsh(t, "", "restore", url, "--at", "2", "--to", "past.kv")
		wantSync(t, "past.kv", "behind.kv", 4, 0)
		mustRunKvsh(t, "del w; set x 3", url)
		wantSync(t, "b.kv", url, 2, 0)
		wantSync(t, url+"2", "b.kv", 2, 0)
		wantSync(t, "b.kv", "back.kv", 0, 2)
	})
}

// syncMetadataAt returns how many keys of sync metadata a restore of one revision gets.
func syncMetadataAt(t *testing.T, source string, rev engine.Rev) int {
	path := filepath.Join(t.TempDir(), "past.kv")
	mustRunKvsh(t, "", "restore", source, "--at", fmt.Sprint(rev), "--to", path)
	db, err := local.Open(path, local.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var n int64
	err = db.View(t.Context(), func(tx engine.Tx) (err error) {
		n, err = tx.In(history.SyncFamily).Count(engine.Range{Prefix: "="})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return int(n)
}

// A copy gets its first keys in revision 2, which travels as a state. It cannot if revision 1 has a key.
func TestMoveOfLargeCopy(t *testing.T) {
	url := "etcd://" + etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts() + "/copy"
	syncedCopies(t)
	mustRunKvsh(t, "set w 2; del x", "b.kv")
	mustRunKvsh(t, "", "restore", "--history", "b.kv", "--to", url)
	wantFailure(t, 1, "history begins at revision 2", url, "watch", "--after", "0", "-n", "1")
	wantFailure(t, 1, "history begins at revision 2", url, "undo", "-y", "--rev", "2")
	mustRunKvsh(t, "", url, "snapshot", "save", "--history", "next.kvs")
	wantSame(t, "hash --at 2; hash", "next.kvs", "b.kv")
	wantSync(t, "a.kv", url, 2, 0)

	mustRunKvsh(t, "set k v; sync --once a.kv", "c.kv")
	wantFailure(t, 6, "is too large", "restore", "--history", "c.kv", "--to", url+"2")
}

// longHistory returns a file whose restore takes several steps for the keys, and several for the log.
func longHistory(t *testing.T) string {
	dir, r := t.TempDir(), search.Rand(t)
	var script strings.Builder
	for range 1500 {
		fmt.Fprintf(&script, "set k%d %02000x\n", r.IntN(1500), r.Uint64())
	}
	file := filepath.Join(dir, "a.kvs")
	mustRunKvsh(t, script.String()+"snapshot save --history "+file, filepath.Join(dir, "a.kv"))
	return file
}

// interruptRestore starts a restore through a relay, and calls interrupt when some bytes have passed.
func interruptRestore(t *testing.T, relay *storetest.Relay, limit int, file, url string, interrupt func(*longCommand)) {
	limit += relay.BytesSent()
	c := startCommand(t, "restore", "--history", file, "--to", url)
	for relay.BytesSent() < limit && !c.hasEnded() {
		time.Sleep(time.Millisecond)
	}
	interrupt(c)
	<-c.ended
}

// completeRestore runs a restore again unless it had finished, and checks the result.
func completeRestore(t *testing.T, file, url string) {
	t.Helper()
	out, err := runKvsh("", "restore", "--history", file, "--to", url)
	if err != nil && strings.Contains(out, "another process") { // The last request of the first run was still on its way.
		out, err = runKvsh("", "restore", "--history", file, "--to", url)
	}
	if err != nil && !strings.Contains(out, "is not empty") {
		t.Fatalf("the second restore = %v: %s", err, out)
	}
	t.Logf("the second restore: %s", out)
	wantSame(t, "hash; hash --at 1; hash --at 700; log -n 3", url, file)
}

func TestKilledRestore(t *testing.T) {
	t.Parallel()
	onEachServer(t, func(t *testing.T, server string) {
		scheme, host, _ := strings.Cut(server, "://")
		file, relay := longHistory(t), storetest.NewRelay(t, host)
		relayed := scheme + "://" + relay.Addr
		mustRunKvsh(t, "", "restore", "--history", file, "--to", relayed+"/whole")
		total := relay.BytesSent()
		const moments = 10
		for i := range moments {
			name := fmt.Sprint("/killed", i)
			interruptRestore(t, relay, total*(2*i+1)/(2*moments), file, relayed+name, func(c *longCommand) { c.cmd.Process.Kill() })
			completeRestore(t, file, server+name)
		}
	})
}

func TestRestoreDuringEtcdFailover(t *testing.T) {
	c := etcdtest.Start(t, 3, "--unsafe-no-fsync")
	var leader *storetest.Process
	await(t, "a leader", func() bool {
		leader = c.Leader()
		return leader != nil
	})
	file, relay := longHistory(t), storetest.NewRelay(t, leader.Addr())
	interruptRestore(t, relay, 3<<20, file, "etcd://"+relay.Addr+","+c.Hosts()+"/app", func(*longCommand) { leader.Kill() })
	completeRestore(t, file, "etcd://"+c.Hosts()+"/app")
}

// imageWithTrouble returns a backup with history. The middle part of its log is written when trouble calls write.
func imageWithTrouble(trouble func(write func())) *transfer.Image {
	const part = 1500 // more than one step
	image := imageOf(func(put func(engine.Entry) error) error { return put(savedEntry("", "k", "v")) })
	image.Rev, image.Stamp = 3*part, 3*part
	image.Log = func(put func(engine.Commit, iter.Seq[transfer.Change]) error) (err error) {
		var commit engine.Commit
		putPart := func() {
			for i := 0; i < part && err == nil; i++ {
				commit.Rev, commit.Stamp = commit.Rev+1, commit.Stamp+1
				err = put(commit, func(func(transfer.Change) bool) {})
			}
		}
		putPart()
		trouble(putPart)
		putPart()
		return err
	}
	return image
}

// A restore must not succeed if a failover has lost a part of the log that it had written.
func TestRestoreDuringRedisFailover(t *testing.T) {
	c := redistest.StartSentinels(t)
	url := "redis://" + redistest.Addrs(c.Sentinels) + "/app?sentinel=main&loss=allow"
	image := imageWithTrouble(func(write func()) { c.ReplaceWithout("app", write) })
	if err := openStore(t, url).Restore(t.Context(), image); !errors.Is(err, store.ErrInterleaved) {
		t.Fatalf("Restore() = %v, want %v", err, store.ErrInterleaved)
	}
	completeRestore(t, longHistory(t), url)
}

// A restore that has filled Redis does not keep it full.
func TestRestoreFillsRedis(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no")
	url := "redis://" + server.Addr() + "/app"
	t.Chdir(t.TempDir())
	mustRunKvsh(t, randomRecords(search.Rand(t), 5000, 1000), "big.kv", "import")
	server.Ask("CONFIG", "SET", "maxmemory", "5mb")
	wantFailure(t, 3, "out of memory", url, "restore", "big.kv")
	mustRunKvsh(t, "", url+"-neighbor", "set", "k", "v")

	// This history takes 21 MB, and another restore 12 MB more. Redis 8 also counts the garbage of scripts, until they are flushed.
	server.Ask("CONFIG", "SET", "maxmemory", "0")
	mustRunKvsh(t, "restore big.kv; del --all; restore big.kv; del --all", "-y", url)
	server.Ask("SCRIPT", "FLUSH", "SYNC")
	server.Ask("CONFIG", "SET", "maxmemory", "28mb")
	wantFailure(t, 3, "out of memory", url, "restore", "big.kv")
	mustRunKvsh(t, "", "-y", url, "compact", "--keep", "0s")
	wantFailure(t, 3, "incomplete", url, "count")
	mustRunKvsh(t, "", url, "restore", "big.kv")
	wantSame(t, "hash", url, "big.kv")
}

// If a restore fills etcd, compact cannot help, so the advice names what can.
func TestRestoreFillsEtcd(t *testing.T) {
	t.Chdir(t.TempDir())
	mustRunKvsh(t, randomRecords(search.Rand(t), 3000, 1000), "big.kv", "import", "--batch", "100")
	for advice, flags := range map[string][]string{"and restore again": nil, "without --history": {"--history"}} {
		// Without the batch limit, a quick restore can end before etcd has counted its writes.
		cluster := etcdtest.Start(t, 1, "--unsafe-no-fsync", "--quota-backend-bytes", "1000000", "--backend-batch-limit", "1")
		url := "etcd://" + cluster.Hosts() + "/app"
		out := wantFailure(t, 3, advice, append([]string{url, "restore", "big.kv"}, flags...)...)
		if !strings.Contains(out, "alarm disarm") || !strings.Contains(out, "raise --quota-backend-bytes") || strings.Contains(out, "--keep") {
			t.Errorf("restore %q prints %q", flags, out)
		}
	}
}

// compact --keep 0s frees what an unfinished restore has written, even on a full server. That restore cannot go on.
func TestCompactDuringRestore(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no")
	url := "redis://" + server.Addr() + "/app"
	err := openStore(t, url).Restore(t.Context(), imageOf(func(put func(engine.Entry) error) (err error) {
		for i := range 1500 {
			err = errors.Join(err, put(savedEntry("", strconv.Itoa(i), "v")))
		}
		server.Ask("CONFIG", "SET", "maxmemory", "1")
		mustRunKvsh(t, "", "-y", url, "compact", "--keep", "0s")
		server.Ask("CONFIG", "SET", "maxmemory", "0")
		return err
	}))
	if left := server.Ask("HLEN", "kvsh:{app}:data"); left != "1" || !errors.Is(err, store.ErrInterleaved) {
		t.Errorf("Restore() = %v and leaves %s keys, want %v and only the marker", err, left, store.ErrInterleaved)
	}
}

// The manual's permissions suffice for a history. If a restore has left it out, --keep spares and names the last file that has it.
func TestKeepAfterPlainRestore(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no")
	server.Ask(append([]string{"ACL", "SETUSER"}, redistest.ACL(t)...)...)
	server.Ask("ACL", "SETUSER", "backup", "on", ">PASSWORD", "~kvsh:{app}:*", "+@read", "+eval")
	t.Setenv(passwordVariable, "PASSWORD")
	url, dir := "redis://app@"+server.Addr()+"/app", t.TempDir()
	save := func() string {
		mustRunKvsh(t, "", url, "incr", "n")
		return mustRunKvsh(t, "", "-q", "redis://backup@"+server.Addr()+"/app", "snapshot", "save", "--history", dir, "--keep", "1")
	}
	save()
	server.Ask("FLUSHALL")
	if said, _ := runKvsh("", url, "snapshot", "save", "--history", dir); !strings.HasSuffix(said, " --history\n") {
		t.Errorf("for a lost database, the backup says %q, want a restore with --history", said)
	}
	mustRunKvsh(t, "", url, "restore", "--history", dir)
	if said := save(); said != "" {
		t.Errorf("after a restore with history, the backup says %q", said)
	}
	for i, before := range []string{"", "set stray 1; del stray; "} {
		server.Ask("FLUSHALL")
		mustRunKvsh(t, before+"restore "+dir, url)
		for range 2 {
			if said := save(); strings.Count(said, "has history that no later snapshot has") != i+1 {
				t.Errorf("after %d plain restores, the backup says %q", i+1, said)
			}
		}
	}
}

// A server cannot record what a repair has lost, so it takes only the state of such a database.
func TestMoveAfterRepair(t *testing.T) {
	url := "redis://" + redistest.Start(t, "--appendfsync", "no").Addr() + "/app"
	t.Chdir(t.TempDir())
	mustRunKvsh(t, "set a 1; set b INTACT; set c 3", "a.kv")
	const segment = "a.kv/log/00000000000000000001"
	content, err := os.ReadFile(segment)
	if err := errors.Join(err, os.WriteFile(segment, bytes.ReplaceAll(content, []byte("INTACT"), []byte("broken")), 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate("a.kv/MARK", 100); err != nil { // That removes the parity of the log.
		t.Fatal(err)
	}
	mustRunKvsh(t, "", "-y", "a.kv", "repair", "--apply", "--accept-loss", "1")
	wantFailure(t, 6, "a repair has left a gap", "--dry-run", "restore", "--history", "a.kv", "--to", url)
	snapshot := mustRunKvsh(t, "", "-q", "a.kv", "snapshot", "save", "--history", "-")
	if out, err := runKvsh(snapshot, url, "restore", "--history", "-"); err == nil || !strings.Contains(out, "a repair has left a gap") {
		t.Errorf("restore --history - = %v, %q, want a refusal", err, out)
	}
	mustRunKvsh(t, "", "restore", "a.kv", "--to", url)
	wantSame(t, "get --json a c", url, "a.kv")
}

func TestEvictionDuringRestore(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no")
	for _, part := range []string{"data", "keys", "log", "head"} {
		image := imageWithTrouble(func(write func()) {
			write()
			server.Ask("DEL", "kvsh:{"+part+"}:"+part)
		})
		if err := openStore(t, "redis://"+server.Addr()+"/"+part).Restore(t.Context(), image); !errors.Is(err, engine.ErrUnavailable) {
			t.Errorf("Restore() = %v after an eviction of %s, want %v", err, part, engine.ErrUnavailable)
		}
	}
}
