package local

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
	"kvsh/engine/vfs/crashfs"
)

// OnNotice gets each notice with its kind, and Notice gets the same texts.
func TestNoticesHaveKinds(t *testing.T) {
	var (
		kinds            []engine.NoticeKind
		texts, onlyTexts []string
	)
	o := Options{
		Notice:   func(text string) { onlyTexts = append(onlyTexts, text) },
		OnNotice: func(n engine.Notice) { kinds, texts = append(kinds, n.Kind), append(texts, n.Text) },
	}
	path := filepath.Join(fixture.Dir(t), "a.kv")
	write := func() {
		db := openTest(t, path, o)
		if err := fixture.Set(t.Context(), db, "a"); err != nil {
			t.Fatal(err)
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
	write()
	segment := filepath.Join(path, log.Dir, log.SegmentName(1))
	data, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(segment, append(data, "torn"...), 0o600); err != nil {
		t.Fatal(err)
	}
	write()
	if want := []engine.NoticeKind{engine.NoticeCreated, engine.NoticeQuarantined}; !slices.Equal(kinds, want) {
		t.Errorf("OnNotice got %q with the kinds %v, want %v", texts, kinds, want)
	}
	if !slices.Equal(onlyTexts, texts) {
		t.Errorf("Notice got %q, want %q", onlyTexts, texts)
	}
}

// A notice that means lost or endangered data is a warning.
func TestLossIsAWarning(t *testing.T) {
	must := func(t *testing.T, errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	for text, provoke := range map[string]func(t *testing.T, path string, o Options){
		"revisions 2 to 2 were lost": func(t *testing.T, path string, o Options) {
			db, segment := openTest(t, path, o), filepath.Join(path, log.Dir, log.SegmentName(1))
			must(t, fixture.Set(t.Context(), db, "a"), db.SetSetting(t.Context(), setting.Fsync, setting.Never))
			synced, err := os.ReadFile(segment)
			must(t, err, fixture.Set(t.Context(), db, "b"), db.Close(), os.WriteFile(segment, synced, 0o600))
			o.boot[0] = 1
			must(t, fixture.Set(t.Context(), openTest(t, path, o), "c"))
		},
		"rewritten from the log": func(t *testing.T, path string, o Options) {
			db := openTest(t, path, o)
			must(t, fixture.Set(t.Context(), db, "a"), db.Close(), os.Remove(filepath.Join(path, log.MarkFile)))
			must(t, fixture.Set(t.Context(), openTest(t, path, o), "b"))
		},
		"sync the log": func(t *testing.T, _ string, o Options) {
			fsys := crashfs.Mount(crashfs.NewDisk())
			t.Cleanup(fsys.Unmount)
			o.FS, o.openAppender = fsys, openFileAppender(fsys)
			db := openTest(t, filepath.Join(fsys.Path(), "a.kv"), o)
			must(t, db.SetSetting(t.Context(), setting.Fsync, setting.Interval), fixture.Set(t.Context(), db, "a"))
			db.writer.fsyncTimer.Stop()
			fsys.FailSync = func(string) bool { return true }
			db.onFsyncTimer()
			db.writer.fsyncTimer.Stop()
			fsys.FailSync = nil
		},
		"moving the log into tables failed": func(t *testing.T, path string, o Options) {
			db := openTest(t, path, o)
			for range runsPerMerge {
				must(t, fixture.Set(t.Context(), db, "a"), db.flush(t.Context()))
			}
			tables, err := filepath.Glob(filepath.Join(path, table.Dir, "*"+table.Suffix))
			must(t, err, db.Close(), os.Truncate(tables[0], 10))
			db = openTest(t, path, o)
			must(t, fixture.Set(t.Context(), db, "b"))
			db.flushAndMaintain(t.Context())
		},
	} {
		t.Run(text, func(t *testing.T) {
			var got []engine.Notice
			provoke(t, filepath.Join(fixture.Dir(t), "a.kv"), Options{OnNotice: func(n engine.Notice) { got = append(got, n) }})
			isWanted := func(n engine.Notice) bool { return n.Kind == engine.NoticeWarning && strings.Contains(n.Text, text) }
			if !slices.ContainsFunc(got, isWanted) {
				t.Errorf("OnNotice got %+v, want a warning with %q", got, text)
			}
		})
	}
}
