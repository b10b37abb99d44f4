package unpack_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/unpack"
	"kvsh/engine/local"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// commits is the number of commits in a sample.
const commits = 12

type versionID struct {
	key string
	rev engine.Rev
}

// A sample is a snapshot with history, and the values that were committed.
type sample struct {
	file   []byte
	all    map[versionID]string
	latest map[string]engine.Rev
}

func newSample(t *testing.T) *sample {
	t.Helper()
	db, err := local.Open(t.TempDir(), local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	r := search.Rand(t)
	s := &sample{all: map[versionID]string{}, latest: map[string]engine.Rev{}}
	for range commits {
		writes := map[string]*fixture.Cell{}
		for range 200 {
			writes[fixture.UserKey(fmt.Sprint(r.IntN(1000)))] = &fixture.Cell{Value: fmt.Sprint(r.Perm(50))}
		}
		rev := fixture.MustUpdate(t, db, writes)
		for key, cell := range writes {
			s.all[versionID{key, rev}] = cell.Value
			s.latest[key] = rev
		}
	}

	var file bytes.Buffer
	_, err = db.WriteSnapshotWithHistory(t.Context(), func(backup.Info) (io.Writer, error) { return &file, nil })
	if err != nil {
		t.Fatal(err)
	}
	s.file = file.Bytes()
	return s
}

func (s *sample) open(t *testing.T) *table.Table {
	t.Helper()
	snapshot, err := table.OpenReader(io.NewSectionReader(bytes.NewReader(s.file), 0, int64(len(s.file))), "sample.kvs")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(snapshot.Release)
	return snapshot
}

// checkTables fails unless the tables hold exactly the wanted versions.
func checkTables(t *testing.T, dir *vfs.Dir, lines []manifest.TableLine, want map[versionID]string) {
	t.Helper()
	cache := table.Cache{Dir: dir}
	defer cache.Keep(func(uint64) bool { return false })

	got := map[versionID]string{}
	for _, line := range lines {
		written, err := cache.Open(line.Ref, line.As)
		if err != nil {
			t.Fatal(err)
		}
		err = table.Each(t.Context(), written.Prefetch(), func(v *table.Version) error {
			got[versionID{string(v.Key), v.Rev}] = string(v.Value)
			return nil
		})
		written.Release()
		if err != nil {
			t.Fatal(err)
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("the %d versions in the tables differ from the %d that are wanted", len(got), len(want))
	}
}

func TestStateWritesTheLatestVersions(t *testing.T) {
	s, dir := newSample(t), vfs.At(vfs.OS, t.TempDir())
	lines, err := unpack.State(t.Context(), s.open(t), dir, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	maps.DeleteFunc(s.all, func(id versionID, _ string) bool { return id.rev != s.latest[id.key] })
	checkTables(t, dir, lines, s.all)
}

func TestHistoryWritesEveryVersion(t *testing.T) {
	s, dir := newSample(t), vfs.At(vfs.OS, t.TempDir())
	var man manifest.Manifest
	if err := unpack.History(t.Context(), s.open(t), dir, &man, time.Now()); err != nil {
		t.Fatal(err)
	}
	checkTables(t, dir, man.Tables, s.all)

	var size int64
	for _, segment := range fixture.ReadImage(t, dir.SystemPath(log.HistoryDir)) {
		size += int64(len(segment))
	}
	if man.HistoryFrom != 1 || man.HistoryBytes != size {
		t.Errorf("the history has %d bytes from revision %d, want %d from 1", man.HistoryBytes, man.HistoryFrom, size)
	}
}

func TestRecordReaderSkipsForward(t *testing.T) {
	records := unpack.NewRecordReader(t.Context(), newSample(t).open(t))
	for _, rev := range []engine.Rev{1, 5, 5, commits} {
		if r, err := records.SkipTo(rev); err != nil || r.Rev != rev {
			t.Fatalf("SkipTo(%d) = %v, %v, want that revision", rev, r, err)
		}
	}
	if _, err := records.SkipTo(commits + 1); err != io.EOF {
		t.Errorf("SkipTo past the end = %v, want io.EOF", err)
	}
}

func TestLogMustSpanTheDeclaredRevisions(t *testing.T) {
	s := newSample(t)
	for name, misdeclare := range map[string]func(*table.Info){
		"start": func(i *table.Info) { i.History.From++ },
		"end":   func(i *table.Info) { i.SnapshotRev++ },
	} {
		snapshot := s.open(t)
		misdeclare(&snapshot.Info)
		err := unpack.EachRecord(t.Context(), snapshot, func(*log.Record, []byte) error { return nil })
		if !errors.Is(err, engine.ErrDamaged) {
			t.Errorf("EachRecord with a wrong %s = %v, want ErrDamaged", name, err)
		}
	}
}

func TestVerifyCoversTheHistory(t *testing.T) {
	for _, section := range []table.Section{table.LogSection, table.VersionsSection} {
		s := newSample(t)
		intact := s.open(t)
		if err := unpack.Verify(t.Context(), intact); err != nil {
			t.Fatal(err)
		}

		s.file[intact.SectionOffset(section)+100] ^= 1
		if err := unpack.Verify(t.Context(), s.open(t)); !errors.Is(err, engine.ErrDamaged) {
			t.Errorf("Verify with a flipped bit in section %v = %v, want ErrDamaged", section, err)
		}
	}
}
