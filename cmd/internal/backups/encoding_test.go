package backups

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine/table"
)

// A flipped bit among the reserved flags of a gzip header leaves the snapshot readable.
func TestReservedGzipFlags(t *testing.T) {
	const content = table.Magic + "the rest of a snapshot"
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	z.Write([]byte(content))
	z.Close()
	for _, flag := range []byte{0x20, 0x40, 0x80} {
		file := bytes.Clone(packed.Bytes())
		file[3] |= flag
		var got bytes.Buffer
		if err := gunzip(&got, bytes.NewReader(file)); err != nil || got.String() != content {
			t.Errorf("flag %#x: gunzip() = %q, %v; want %q", flag, &got, err, content)
		}
		path := filepath.Join(t.TempDir(), "backup")
		if err := os.WriteFile(path, file, 0o600); err != nil {
			t.Fatal(err)
		}
		if !HoldsSnapshot(path) {
			t.Errorf("flag %#x: HoldsSnapshot() = false", flag)
		}
	}
}
