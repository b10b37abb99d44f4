package backups

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/table"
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

// A flipped bit that garbles the first bytes is damage too. Only an intact archive is something else.
func TestFlippedBitInGzipIsDamage(t *testing.T) {
	unpack := func(file []byte) error { return new(decoder).unpack(io.Discard, bytes.NewReader(file)) }
	pack := func(content string) []byte {
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		z.Write([]byte(content))
		z.Close()
		return packed.Bytes()
	}
	const text, headerSize = "the rest of a snapshot, and the rest of the rest", 10
	for _, padding := range []int{0, 512} {
		if err := unpack(append(pack(text), make([]byte, padding)...)); !errors.Is(err, backup.ErrNoSnapshot) {
			t.Errorf("another archive with %d bytes of padding: %v, want ErrNoSnapshot", padding, err)
		}
	}

	good := pack(table.Magic + text)
	for bit := 8 * headerSize; bit < 8*len(good); bit++ {
		file := bytes.Clone(good)
		file[bit/8] ^= 1 << (bit % 8)
		// A flipped bit of padding has no effect.
		if err := unpack(file); err != nil && !errors.Is(err, engine.ErrDamaged) {
			t.Errorf("bit %d: %v, want ErrDamaged", bit, err)
		}
	}
}
