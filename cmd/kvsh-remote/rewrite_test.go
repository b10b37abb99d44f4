package main

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/engine"
	"kvsh/engine/remote"
	"kvsh/format/secret"
	"kvsh/scripts/redistest"
	"kvsh/scripts/search"
)

// A large import --diff does not start again because of a key that lies between or after its own keys.
func TestImportIgnoresOtherKeys(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		url, keys := server+"/app", search.Rand(t).Perm(1200)
		mustRunKvsh(t, feedOf(keys, 0), url, "import", "--batch", "600")
		writeOthers := func() { mustRunKvsh(t, "", url, "-c", "incr 5hits; incr hits") }
		writeOthers()
		hooks := new(serverHooks)
		hooks.beforeCommit = func() {
			writeOthers()
			hooks.beforeCommit = nil
			hooks.beforeRead = func() { t.Error("the import reads the database again") }
		}
		hooks.run(t, feedOf(keys, 0, 0, 0, 1), url, "import", "--diff")
		if got := strings.Count(mustRunKvsh(t, "", url, "list", "-v"), "\t101\n"); got != len(keys)/4 {
			t.Errorf("the import has changed %d keys, want %d", got, len(keys)/4)
		}
	})
}

// An import or a restore does not start again because of a key that expires, that it overwrites anyway, or that it leaves alone.
func TestOverwriteIgnoresWhatCannotChangeIt(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		for i, command := range []string{"restore --prefix u: FILE", "import --diff", "import --delete"} {
			url, file := fmt.Sprint(server, "/app", i), filepath.Join(t.TempDir(), "saved.kvs")
			mustRunKvsh(t, "", url, "-c", "set u:n 1; set --ttl 1h u:session x")
			mustRunKvsh(t, "", url, "snapshot", "save", file)
			export := mustRunKvsh(t, "", url, "export")
			write := func() { mustRunKvsh(t, "", url, "-c", "incr u:n; incr u:hits") }
			write()
			hooks := new(serverHooks)
			hooks.beforeCommit = func() {
				write()
				hooks.beforeCommit = nil
				hooks.beforeRead = func() { t.Errorf("%s reads the database again", command) }
			}
			args := append([]string{url}, strings.Fields(command)...)
			if args[len(args)-1] == "FILE" {
				args[len(args)-1] = file
			}
			hooks.run(t, export, args...)
			mustRunKvsh(t, "", url, "set", "--if-value", "1", "u:n", "4")
			if got := mustRunKvsh(t, "", url, "history", "u:n"); strings.Count(got, "\n") != 5 {
				t.Errorf("history after %s = %q, want 5 versions", command, got)
			}
		}

		now, attempts := time.Now(), 0
		db, err := (&serverHooks{now: func() time.Time { return now }}).open(dbconn.OpenKey{Path: server + "/app0", Wait: time.Minute}, nil, nil)
		must(t, err)
		defer db.Close()
		must(t, db.Update(t.Context(), func(tx engine.Tx) error {
			tx.(remote.OverwriteTx).MeanToOverwrite(&remote.Overwrite{}, secret.Is)
			_, err := tx.Count(engine.Range{})
			now, attempts = now.Add(2*time.Hour), attempts+1
			return errors.Join(err, tx.Set("u:n", nil))
		}))
		if attempts != 1 {
			t.Errorf("an overwrite beside an expiry takes %d attempts, want 1", attempts)
		}
	})
}

// restore --prefix can write more to a server than fits in an ordinary transaction.
func TestRestoreOfLargeValues(t *testing.T) {
	t.Parallel()
	const keys = engine.MaxTxSize>>20 + 1
	url, path := "redis://"+redistest.Start(t, "--appendfsync", "no").Addr()+"/app", filepath.Join(t.TempDir(), "saved.kv")
	saved := openAny(t, path)
	for key := range keys {
		must(t, engine.Set(t.Context(), saved, fmt.Sprint("photo:", key), bytes.Repeat([]byte{byte(key)}, 1<<20)))
	}
	must(t, saved.Close())
	mustRunKvsh(t, "", url, "set", "other", "1")
	mustRunKvsh(t, "", "-y", url, "restore", path, "--prefix", "photo:")
	if got := mustRunKvsh(t, "", url, "count", "photo:*"); got != fmt.Sprintln(keys) {
		t.Errorf("count = %q, want %d", got, keys)
	}
}
