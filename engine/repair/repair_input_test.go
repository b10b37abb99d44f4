package repair

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
)

func TestMovedKeysAreNotLost(t *testing.T) {
	key := func(name string) string { return string(internalKey("", name)) }
	for _, test := range []struct {
		movedUpTo string
		want      []string // the range of the loss
	}{
		{"a", []string{"b", "y"}},
		{"m", []string{"m", "y"}},
		{"y", nil},
		{"z", nil},
	} {
		g := gathererWith(t)
		g.db.ctx, g.db.dir = g.ctx, g.tables.dir
		g.db.isDamaged = map[string]bool{table.FileName(1): true}
		missing := manifest.TableLine{
			Ref: table.Ref{ID: 1, Entries: 5}, MinRev: 1, MaxRev: 2,
			First: key("b"), Last: key("y"), Lower: key(test.movedUpTo),
		}
		err := g.gatherTable(missing)

		var got []string
		for _, l := range g.losses {
			from, to := l.Range()
			got = append(got, from, to)
		}
		if err != nil || !slices.Equal(got, test.want) {
			t.Errorf("keys moved up to %q: lost range = %q, %v, want %q", test.movedUpTo, got, err, test.want)
		}
	}
}

// The last flush is at revision 20 in each case.
func TestLeftoverSegmentsAreNotRead(t *testing.T) {
	inHistory := func(first engine.Rev) string { return log.HistoryDir + "/" + log.SegmentName(first) }
	inLog := func(first engine.Rev) string { return log.Dir + "/" + log.SegmentName(first) }
	for _, test := range []struct {
		name        string
		files, want []string
	}{
		{
			"an older copy was put back",
			[]string{inHistory(1), inHistory(21), inHistory(41), inLog(21)},
			[]string{inHistory(1), inLog(21)},
		},
		{
			"MANIFEST is out of date",
			[]string{inHistory(1), inHistory(21), inLog(41)},
			[]string{inHistory(1), inHistory(21), inLog(41)},
		},
	} {
		path := t.TempDir()
		dir := vfs.At(vfs.OS, path)
		man := &manifest.Manifest{Ident: manifest.NewIdentity(time.Now()), Generation: 1, HistoryFrom: 1}
		man.Flushed = log.Position{Rev: 20, Stamp: 20, NoSum: true}
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(manifest.Create(dir, man, vfs.BootID{}))
		must(os.Remove(filepath.Join(path, log.MarkFile)))
		must(os.RemoveAll(filepath.Join(path, log.Dir)))
		for _, name := range test.files {
			file := filepath.Join(path, name)
			must(os.MkdirAll(filepath.Dir(file), 0o700))
			must(os.WriteFile(file, nil, 0o600))
		}

		db := newDamagedDB(t.Context(), dir, new(Report))
		must(db.readManifest(time.Now()))
		var got []string
		for _, segment := range db.segments {
			got = append(got, segment.File())
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: segments = %q, want %q", test.name, got, test.want)
		}
	}
}
