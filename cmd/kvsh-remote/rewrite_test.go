package main

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd/kvsh-remote/redistest"
	"kvsh/engine"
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

// restore --prefix can write more to a server than fits in an ordinary transaction.
func TestRestoreOfLargeValues(t *testing.T) {
	const keys = engine.MaxTxSize>>20 + 1
	url, path := "redis://"+redistest.Start(t, "--appendonly", "no").Addr()+"/app", filepath.Join(t.TempDir(), "saved.kv")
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
