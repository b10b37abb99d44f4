package table

import (
	"bytes"
	"path/filepath"
	"testing"

	"kvsh/engine/vfs"
)

// Without the top index, the blocks of a destroyed page are lost up to the next key that is found.
func TestSearchSkipsDestroyedPage(t *testing.T) {
	data, all := tableOf(t, smallTable, 500, func(int) []byte { return []byte("value") })
	intact := &Table{Data: data}
	if err := intact.readEnds(); err != nil {
		t.Fatal(err)
	}
	page := intact.pageEntry(0)
	clear(data[page.off:][:page.size])

	found, lost := rescued(t, data)
	if len(found) == 0 || len(found) == len(all) || !isPrefix(found, all[len(all)-len(found):]) {
		t.Fatalf("Each() finds %d of %d versions, want all after the first page", len(found), len(all))
	}
	if len(lost) != 2 || lost[0].Lo != nil || !bytes.Equal(lost[0].Hi, found[0].Key) {
		t.Errorf("Lost = %+v, want a span up to %q, and one for the end", lost, found[0].Key)
	}
}

func TestOpenDamagedIgnoresOtherTable(t *testing.T) {
	path, info := writeTable(t, smallTable, []Version{{Key: []byte("\x00k"), Rev: 1, Stamp: 1}})
	other := Ref{ID: info.ID, Size: info.Size, Sum: info.Sum + 1}
	d, err := OpenDamaged(vfs.At(vfs.OS, filepath.Dir(path)), filepath.Base(path), other, Assigned{})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()

	err = d.Each(t.Context(), func(*Version) error { return nil })
	if err != nil || d.Read != 0 || len(d.Lost) != 1 {
		t.Errorf("Each() = %v, with %d versions and %d lost spans, want 0 and 1", err, d.Read, len(d.Lost))
	}
}
