package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/syncer"
	"kvsh/scripts/redistest"
	"kvsh/scripts/search"
)

// A lateStore calls first before its first View. As the second end of a sync, it does so after the first end has made its cut.
type lateStore struct {
	*local.DB
	first func()
}

func (s lateStore) View(ctx context.Context, fn func(engine.Tx) error) error {
	s.first()
	return s.DB.View(ctx, fn)
}

// syncToNewCopy syncs a database to a new copy, and calls meddle after the round has chosen the revision to send.
func syncToNewCopy(t *testing.T, source engine.Store, meddle func()) *local.DB {
	t.Helper()
	laptop := local.Memory(local.Options{})
	t.Cleanup(func() { laptop.Close() })
	must(t, syncer.Sync(t.Context(), source.(syncer.Store), lateStore{laptop, sync.OnceFunc(meddle)}, syncer.Options{Once: true}))
	return laptop
}

// A value that is erased before it has left never arrives. In a directory, forget replaces the files, which ends the round.
func TestEraseDuringARound(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		for i, step := range []struct{ erase, want string }{{"forget pw", ""}, {"forget --keep-current pw", "none"}, {"compact --keep 0s", "none"}} {
			db := fmt.Sprint(server, "/app", i)
			mustRunKvsh(t, "", db, "mset", "other", "1", "pw", "hunter2")
			laptop := syncToNewCopy(t, openStore(t, db), func() { mustRunKvsh(t, "", "-y", db, "-c", "set pw none; "+step.erase) })
			for key, want := range map[string]string{"other": "1", "pw": step.want} {
				if got, err := engine.Get(t.Context(), laptop, key); string(got) != want {
					t.Errorf("%s: Get(%q) = %q, %v, want %q", step.erase, key, got, err, want)
				}
			}
		}
	})
}

// A round reads the imports that overtake it once for all keys. Beyond 64 MiB of log, it sends the newest values instead.
func TestImportsDuringARound(t *testing.T) {
	const keys, valueSize = 512, 4096 // so that each import adds 4 MiB to the log
	server := "redis://" + redistest.Start(t, "--appendfsync", "no").Addr()
	for _, test := range []struct{ imports, wantVersion, maxMiB int }{{3, 0, 12}, {20, 20, 68}} {
		url := fmt.Sprint(server, "/feed", test.imports)
		writer := openStore(t, url)
		load := func(version int) {
			must(t, writer.Update(t.Context(), func(tx engine.Tx) (err error) {
				for key := range keys {
					err = errors.Join(err, tx.Set(fmt.Sprint(key), bytes.Repeat([]byte{byte(version)}, valueSize)))
				}
				return err
			}))
		}
		load(0)
		hooks := new(serverHooks)
		source, err := hooks.open(dbconn.OpenKey{Path: url, Wait: time.Minute}, nil, nil)
		must(t, err)
		defer source.Close()
		laptop := syncToNewCopy(t, source, func() {
			for i := range test.imports {
				load(i + 1)
			}
			hooks.logBytes = 0
		})
		if hooks.logBytes > test.maxMiB<<20 {
			t.Errorf("%d imports: the round has read %d bytes of the log, want at most %d MiB", test.imports, hooks.logBytes, test.maxMiB)
		}
		for key := range keys {
			if got, err := engine.Get(t.Context(), laptop, fmt.Sprint(key)); err != nil || int(got[0]) != test.wantVersion {
				t.Fatalf("%d imports: Get(%d) = %.1q, %v, want version %d", test.imports, key, got, err, test.wantVersion)
			}
		}
	}
}

// The first sync of a copy that was restored from a server records only the real conflict, and needs no call for each key.
func TestFirstSyncOfARestoredCopy(t *testing.T) {
	const keys = 450
	onEachServer(t, func(t *testing.T, server string) {
		r := search.Rand(t)
		url, laptop := server+"/app", filepath.Join(t.TempDir(), "laptop.kv")
		setEach := func(db, value string, keys []int) {
			writer := openAny(t, db)
			defer writer.Close()
			for _, key := range keys {
				must(t, engine.Set(t.Context(), writer, fmt.Sprint(key), []byte(value)))
			}
		}
		setEach(url, "old", r.Perm(keys))
		mustRunKvsh(t, "", url, "set", "both", "old")
		mustRunKvsh(t, "", laptop, "restore", url)
		mustRunKvsh(t, "", laptop, "set", "both", "mine")
		t.Setenv("KVSH_AUTHOR", "grace")
		mustRunKvsh(t, "", url, "set", "both", "theirs")
		order := r.Perm(keys) // The last third stays as it is.
		setEach(url, "new", order[:keys/3])
		setEach(laptop, "new", order[keys/3:2*keys/3])

		hooks := new(serverHooks)
		hooks.run(t, "", laptop, "sync", "--once", url)
		if hooks.calls > 100 {
			t.Errorf("the sync makes %d calls for %d keys", hooks.calls, keys)
		}
		for _, db := range []string{laptop, url} {
			if got := hooks.run(t, "", db, "conflicts"); strings.Count(got, "\n") != 1 || !strings.Contains(got, "both\ttheirs\tgrace") {
				t.Errorf("%s has the conflicts %.200q, want only the one that grace has won", db, got)
			}
			if got := strings.Count(hooks.run(t, "", db, "list", "-v"), "new"); got != 2*keys/3 {
				t.Errorf("%s has %d new values, want %d", db, got, 2*keys/3)
			}
		}
	})
}

// A restored copy that is written during its first sync gives the server only whole transactions, and no conflicts.
func TestRestoredCopyWritesDuringItsFirstSync(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		r := search.Rand(t)
		l := newLedger(t, r, "sync to the origin", server+"/app")
		path := l.file("copy.kv")
		l.quiet("", path, "restore", l.db)
		laptop := &ledger{t: t, store: openAny(t, path)}
		defer laptop.store.Close()
		laptop.write(r, 20)
		hooks := new(serverHooks)
		hooks.beforeRead = func() {
			if hooks.calls < 20 {
				laptop.write(r, 1)
			}
		}
		hooks.run(t, "", path, "sync", "--once", l.db)
		l.checkConverges(path)
		l.audit()
	})
}
