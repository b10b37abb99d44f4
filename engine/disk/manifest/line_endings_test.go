package manifest

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

func TestReadWithEitherLineEnding(t *testing.T) {
	man := &Manifest{Ident: NewIdentity(time.Now()), Generation: 1, HistoryFrom: 1}
	man.Set("note", "one\r\ntwo")
	unix := man.Encode()
	windows := bytes.ReplaceAll(unix, []byte("\n"), []byte("\r\n"))
	read := func(text, copied []byte) (*Manifest, *engine.CorruptError, error) {
		dir := vfs.At(vfs.OS, t.TempDir())
		if err := errors.Join(vfs.WriteNew(dir, File, text), vfs.WriteNew(dir, CopyFile, copied)); err != nil {
			t.Fatal(err)
		}
		return ReadBoth(dir)
	}
	for _, files := range [][2][]byte{{windows, windows}, {windows, unix}, {unix, windows}} {
		got, stale, err := read(files[0], files[1])
		if err != nil || stale != nil || !bytes.Equal(got.Encode(), unix) {
			t.Errorf("ReadBoth(%q) = %v, %v, %v, want the manifest", files, got, stale, err)
		}
	}
	damaged := bytes.Replace(windows, []byte("two"), []byte("t\rwo"), 1)
	if _, _, err := read(damaged, damaged); !errors.Is(err, engine.ErrDamaged) {
		t.Errorf("ReadBoth with a stray carriage return = %v, want damage", err)
	}
}
