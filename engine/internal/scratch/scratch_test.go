package scratch_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"testing"

	"kvsh/engine/internal/scratch"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// Files that grow and shrink in any order keep their contents, and no name appears on the disk.
func TestFilesKeepTheirContents(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	r, dir := search.Rand(t), t.TempDir()
	fsys, err := scratch.New(dir)
	must(err)
	defer fsys.Close()
	var files [3]vfs.File
	var want [3][]byte
	for i := range files {
		files[i], err = fsys.OpenFile(fmt.Sprint(i), os.O_RDWR|os.O_CREATE, 0o600)
		must(err)
	}
	for step := range 100 {
		i := r.IntN(len(files))
		if r.IntN(4) == 0 {
			want[i] = want[i][:r.IntN(len(want[i])+1)]
			must(files[i].Truncate(int64(len(want[i]))))
		} else {
			more := bytes.Repeat([]byte{byte(step)}, r.IntN(5000))
			_, err := files[i].WriteAt(more, int64(len(want[i])))
			must(err)
			want[i] = append(want[i], more...)
		}
		entries, err := fsys.ReadDir(".")
		must(err)
		for i, f := range files {
			info, err := entries[i].Info()
			must(err)
			mapped, unmap, err := f.Map(int(info.Size()), true)
			must(err)
			read, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<30))
			must(err)
			if !bytes.Equal(read, want[i]) || !bytes.Equal(mapped, want[i]) {
				t.Fatalf("after step %d, file %d has the wrong contents", step, i)
			}
			must(unmap())
		}
	}
	if names, err := os.ReadDir(dir); err != nil || len(names) > 0 {
		t.Errorf("ReadDir(%q) = %v, %v, want nothing", dir, names, err)
	}
}
