package manifest

import (
	"errors"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// A write is refused only if neither the host name nor the mount is known to be the last writer's.
func TestClaim(t *testing.T) {
	for _, c := range []struct {
		last, next Writer
		isRefused  bool
	}{
		{Writer{"one", "a1"}, Writer{"one", "a1"}, false},
		{Writer{"one", "a1"}, Writer{"one", "b2"}, false},
		{Writer{"one", "a1"}, Writer{"two", "a1"}, false},
		{Writer{"one", "a1"}, Writer{"two", "b2"}, true},
		{Writer{"one", ""}, Writer{"two", ""}, true},
		{Writer{"", "a1"}, Writer{"", "b2"}, true},
	} {
		dir := vfs.At(vfs.OS, t.TempDir())
		if err := c.last.Claim(dir); err != nil {
			t.Fatal(err)
		}
		err := c.next.Claim(dir)
		if errors.Is(err, engine.ErrReadOnly) != c.isRefused || (err == nil) == c.isRefused {
			t.Errorf("%+v: Claim() = %v", c, err)
		}

		want := c.next
		if c.isRefused {
			want = c.last
		}
		if got, err := want.readAndCheck(dir); got != want || err != nil {
			t.Errorf("%+v: the last writer is %v, %v, want %v", c, got, err, want)
		}
	}
}

// Whatever the file holds, the writer that is read from it can be stored again.
func FuzzDecodeWriter(f *testing.F) {
	for _, seed := range []string{"", "a1 one   \n", " one\n", "a1", "a1 my laptop\n", strings.Repeat("\x00", writerFileSize)} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		w := decodeWriter(content)
		if again := decodeWriter(w.encode()); again != w {
			t.Errorf("decodeWriter(%q) = %q, and %q after encode", content, w, again)
		}
	})
}
