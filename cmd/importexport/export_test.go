package importexport

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"testing"

	"kvsh/scripts/search"
)

func TestGzipLevelCostsAtMostAQuarter(t *testing.T) {
	r := search.Rand(t)
	words := []string{"after", "before", "box", "call", "deliver", "door", "evening", "fragile", "front", "gate", "gift", "invoice"}
	word := func() string { return words[r.IntN(len(words))] }
	var lines []byte
	for i := range 10_000 {
		lines = fmt.Appendf(lines, `{"id":"order:%08d","customer":"c%05d","total":%d,"note":"%s %s %s"}`+"\n",
			i, r.IntN(30_000), r.IntN(200), word(), word(), word())
	}
	sizeAt := func(level int) int {
		var out bytes.Buffer
		z, err := gzip.NewWriterLevel(&out, level)
		if err != nil {
			t.Fatal(err)
		}
		z.Write(lines)
		z.Close()
		return out.Len()
	}
	standard := sizeAt(gzip.DefaultCompression)
	if got := sizeAt(exportGzipLevel); got > standard+standard/4 {
		t.Errorf("level %d takes %d bytes, want at most a quarter more than the default's %d", exportGzipLevel, got, standard)
	}
}

func TestAppendingTrustsOnlyNameThatFitsContent(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		name, content string
		fits          bool
	}{
		{"a.csv", "key,value\n", true},
		{"a.csv", `{"key":"a"}`, false},
		{"a.csv", "", true},
		{"a.csv.gz", "\x1f\x8b", true},
		{"a.csv.gz", "key,value\n", false},
	} {
		if err := os.WriteFile(c.name, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := contradictsName(c.name); got == c.fits {
			t.Errorf("contradictsName(%q) with the content %q = %v, want %v", c.name, c.content, got, !c.fits)
		}
	}
}
