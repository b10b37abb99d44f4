package local

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
)

// These tests check the exceptions that doc.go states. The laws check its rules.

// A writer is killed after it has written revision 2, but before it has updated MARK. Readers and the next writer agree on
// whether that revision exists.
func TestRecordOfKilledWriter(t *testing.T) {
	for name, c := range map[string]struct {
		restarts, losesMark bool
		newest              engine.Rev
		quarantined         int
	}{
		"the machine keeps running": {newest: 1, quarantined: 1},
		"the machine restarts":      {restarts: true, newest: 2},
		"MARK is damaged":           {losesMark: true, newest: 2},
	} {
		ctx, dir := t.Context(), filepath.Join(fixture.Dir(t), "a.kv")
		var o Options
		o.boot[0] = 1
		db := openTest(t, dir, o)
		fixture.MustUpdate(t, db, set(0, 1, 10))
		mark := fixture.ReadImage(t, dir)[log.MarkFile]
		fixture.MustUpdate(t, db, set(0, 1, 20))
		if c.losesMark {
			clear(mark)
		}
		if err := errors.Join(db.Close(), os.WriteFile(filepath.Join(dir, log.MarkFile), mark, 0o600)); err != nil {
			t.Fatal(err)
		}
		if c.restarts {
			o.boot[0]++
		}
		db = openTest(t, dir, o)
		if rev, _, err := db.Newest(ctx); rev != c.newest || err != nil {
			t.Errorf("%s: Newest() = %d, %v, want %d", name, rev, err, c.newest)
		}
		if rev, err := fixture.UpdateAll(db, set(0, 1, 30)); rev != c.newest+1 || err != nil {
			t.Errorf("%s: Update() = %d, %v, want %d", name, rev, err, c.newest+1)
		}
		if got := len(fixture.ReadImage(t, dir).Quarantined()); got != c.quarantined {
			t.Errorf("%s: quarantine/ has %d files, want %d", name, got, c.quarantined)
		}
	}
}

func TestDailyFlushOnlyIfHistoryExpires(t *testing.T) {
	for keep, want := range map[string]engine.Rev{"7d": 2, "forever": 0} {
		clock := fixture.NewClock()
		o := Options{Now: clock.Now, Settings: []Setting{{Name: setting.Keep, Value: keep}}}
		db := openTest(t, filepath.Join(fixture.Dir(t), "a.kv"), o)
		fixture.MustUpdate(t, db, set(0, 1, 10))
		clock.Ms += oneDay.Milliseconds() + 1
		fixture.MustUpdate(t, db, set(0, 1, 20))
		man, err := manifest.Read(db.dir)
		if err != nil {
			t.Fatal(err)
		}
		if man.Flushed.Rev != want {
			t.Errorf("with history.keep %s, the tables end at revision %d, want %d", keep, man.Flushed.Rev, want)
		}
	}
}

func TestReplicaAllowsSettingsAndCompact(t *testing.T) {
	ctx := t.Context()
	db := openTest(t, filepath.Join(fixture.Dir(t), "a.kv"), Options{})
	fixture.MustUpdate(t, db, set(0, 1, 10))
	if err := db.SetSetting(ctx, setting.Replica, "on"); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.SetSetting(ctx, setting.Keep, "1d"), db.Compact(ctx, CompactOptions{})); err != nil {
		t.Errorf("SetSetting() and Compact() on a replica = %v, want nil", err)
	}
}
