package acceptance

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"kvsh/scripts/testenv"
)

// A kill can cut a transaction at any byte. Wherever it does, the erasure of another key succeeds,
// and keeps the whole writes before the cut.
func TestErasureBesideEveryCut(t *testing.T) {
	t.Chdir(testenv.MemoryDir(t))
	const segment = "log/00000000000000000001"
	read := func(path string) []byte {
		t.Helper()
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return content
	}
	succeed(t, "before.kv", "set", "token", "hunter2")
	copyOfBefore := func(path string) string {
		t.Helper()
		if err := os.CopyFS(path, os.DirFS("before.kv")); err != nil {
			t.Fatal(err)
		}
		return path
	}
	succeed(t, copyOfBefore("after.kv"), "--atomic", "-c", "set a only-here; set --ttl 1h b 2; set --cf f c 3")
	log := read("after.kv/" + segment)

	for end := len(read("before.kv/"+segment)) + 1; end < len(log); end++ {
		path := copyOfBefore(fmt.Sprintf("cut-%d.kv", end))
		if err := os.WriteFile(filepath.Join(path, segment), log[:end], 0o600); err != nil {
			t.Fatal(err)
		}
		succeed(t, path, "forget", "-y", "token")

		if !bytes.Contains(log[:end], []byte("only-here")) {
			continue
		}
		kept, _ := filepath.Glob(filepath.Join(path, "quarantine", "0*"))
		if len(kept) != 1 || !bytes.Contains(read(kept[0]), []byte("only-here")) {
			t.Errorf("after a cut at byte %d, quarantine/ has %q, want a file with the first write", end, kept)
		}
	}
}
