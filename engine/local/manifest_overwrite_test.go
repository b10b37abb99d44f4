package local_test

import (
	"path/filepath"
	"slices"
	"testing"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/local"
	"kvsh/engine/vfs"
)

// interruptedFS calls beforeOpen whenever a file is opened for reading.
type interruptedFS struct {
	vfs.FS
	beforeOpen func()
}

func (f interruptedFS) Open(name string) (vfs.File, error) {
	f.beforeOpen()
	return f.FS.Open(name)
}

// On a full disk, the two manifests are overwritten in turn. One is intact at every moment, so a reader must not report damage,
// even if it finds each file half written.
func TestReadBesideOverwrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.kv")
	if err := local.Create(t.Context(), path, local.Options{}); err != nil {
		t.Fatal(err)
	}
	dir := vfs.At(vfs.OS, path)
	m, err := manifest.Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	var whole [4][]byte // successive versions
	for i := range whole {
		m.Generation++
		whole[i] = m.Encode()
	}
	torn := func(version int) []byte { // the checksum at the end is still the old one
		written := len(whole[version]) - len("01234567\n")
		return slices.Concat(whole[version][:written], whole[version-1][written:])
	}
	type moment struct{ file, copyFile []byte }
	for name, moments := range map[string][]moment{
		"one change":    {{torn(1), whole[0]}, {whole[1], torn(1)}},
		"two changes":   {{torn(1), whole[1]}, {whole[1], torn(2)}},
		"three changes": {{torn(1), whole[1]}, {whole[1], torn(2)}, {torn(2), whole[2]}, {whole[2], torn(3)}},
	} {
		advance := func() {
			if len(moments) == 0 {
				return
			}
			for file, content := range map[string][]byte{manifest.File: moments[0].file, manifest.CopyFile: moments[0].copyFile} {
				if err := vfs.WriteNew(dir, file, content); err != nil {
					t.Fatal(err)
				}
			}
			moments = moments[1:]
		}
		if _, err := manifest.Read(vfs.At(interruptedFS{vfs.OS, advance}, path)); err != nil {
			t.Errorf("Read during %s = %v, want a manifest", name, err)
		}
	}
}
