package local

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// inheritedCommits is the length of the history of a rebuiltDB, which fills several segments.
const inheritedCommits = 40

// A rebuiltDB is a database that is about to become a new copy. Its clock stands still, so no stamp
// shows where the records of the new copy begin.
type rebuiltDB struct {
	t    *testing.T
	path string
	o    Options
}

func newRebuiltDB(t *testing.T) *rebuiltDB {
	d := &rebuiltDB{t: t, path: fixture.Dir(t), o: Options{Now: fixture.NewClock().Now, sizes: defaultSizes}}
	d.o.Settings = []Setting{{Name: setting.Fsync, Value: setting.Never}}
	d.o.sizes.segment = 1 << 10
	d.commitAndFlush(inheritedCommits)
	return d
}

// valueOfRev returns a value by which the record of a revision can be found in the files.
func valueOfRev(rev engine.Rev) string { return fmt.Sprintf("value of revision %d.", rev) }

func (d *rebuiltDB) commitAndFlush(n int) {
	d.t.Helper()
	db := mustOpen(d.t, d.path, d.o)
	defer db.Close()
	for range n {
		err := db.Update(d.t.Context(), func(tx engine.Tx) error {
			return tx.Set(fmt.Sprint("k", tx.Rev()+1), []byte(valueOfRev(tx.Rev()+1)))
		})
		if err != nil {
			d.t.Fatal(err)
		}
	}
	if err := db.Flush(d.t.Context()); err != nil {
		d.t.Fatal(err)
	}
}

func (d *rebuiltDB) forget() {
	d.t.Helper()
	if err := Forget(d.t.Context(), d.path, "", []string{"k1"}, d.o); err != nil {
		d.t.Fatal(err)
	}
}

// restore continues with a database that is restored from a snapshot with history.
func (d *rebuiltDB) restore() {
	d.t.Helper()
	db := openTest(d.t, d.path, d.o)
	var saved bytes.Buffer
	_, err := db.WriteSnapshotWithHistory(d.t.Context(), func(backup.Info) (io.Writer, error) { return &saved, nil })
	if err != nil {
		d.t.Fatal(err)
	}
	snapshot := filepath.Join(d.t.TempDir(), "a.kvs")
	if err := os.WriteFile(snapshot, saved.Bytes(), 0o600); err != nil {
		d.t.Fatal(err)
	}
	d.path = fixture.Dir(d.t)
	if _, err := backup.Restore(d.t.Context(), snapshot, d.path, d.o.backupOptions()); err != nil {
		d.t.Fatal(err)
	}
}

func (d *rebuiltDB) manifest() *manifest.Manifest {
	d.t.Helper()
	man, err := manifest.Read(vfs.At(vfs.OS, d.path))
	if err != nil {
		d.t.Fatal(err)
	}
	return man
}

// dropSetting makes the database look as if a release that lacks a setting had rebuilt it.
func (d *rebuiltDB) dropSetting(name string) {
	d.t.Helper()
	db := mustOpen(d.t, d.path, d.o)
	defer db.Close()
	err := db.changeManifest(d.t.Context(), func(next *manifest.Manifest) error {
		next.Set(name, "")
		return nil
	})
	if err != nil {
		d.t.Fatal(err)
	}
}

// damageRecord flips a bit in a record of the first segment.
func (d *rebuiltDB) damageRecord(rev engine.Rev) {
	d.t.Helper()
	segment := filepath.Join(d.path, log.HistoryDir, log.SegmentName(1))
	content, err := os.ReadFile(segment)
	if err != nil {
		d.t.Fatal(err)
	}
	fixture.Flip(d.t, segment, int64(strings.Index(string(content), valueOfRev(rev))), 0)
}

// loseUnlisted loses a record of the first segment, in a repair that lists no gap, as in 0.1.0.
func (d *rebuiltDB) loseUnlisted(rev engine.Rev) {
	d.t.Helper()
	loseRecord(d.t, d.path, valueOfRev(rev))
	d.dropSetting("repair.gaps")
}

// gaps returns the gaps that a new process finds, and how many segments it opens for that.
func (d *rebuiltDB) gaps() (gaps []engine.Gap, segments int) {
	d.t.Helper()
	counter := &segmentCounter{FS: vfs.OS}
	gaps, err := openTest(d.t, d.path, Options{FS: counter, ReadOnly: true}).Gaps(d.t.Context())
	if err != nil {
		d.t.Fatal(err)
	}
	return gaps, counter.opened
}

func (d *rebuiltDB) wantSearchOf(maxSegments int, when string) {
	d.t.Helper()
	if gaps, segments := d.gaps(); len(gaps) > 0 || segments > maxSegments {
		d.t.Errorf("%s: Gaps = %v after %d segments, want none after at most %d", when, gaps, segments, maxSegments)
	}
}

func (d *rebuiltDB) wantGapAt(rev engine.Rev, when string) {
	d.t.Helper()
	if gaps, _ := d.gaps(); !slices.Contains(gaps, engine.Gap{First: rev, Last: rev}) {
		d.t.Errorf("%s: Gaps = %v, want the log of revision %d", when, gaps, rev)
	}
}

func TestGapSearchStopsAtOwnRecord(t *testing.T) {
	d := newRebuiltDB(t)
	d.wantSearchOf(1, "in the first copy")
	if got := d.manifest().Gapless(); got != 0 {
		t.Errorf("Gapless = %d, although no flush had to search, want 0", got)
	}
}

func TestGapSearchSkipsCopiedHistory(t *testing.T) {
	for name, rebuild := range map[string]func(*rebuiltDB){"forget": (*rebuiltDB).forget, "restore": (*rebuiltDB).restore} {
		d := newRebuiltDB(t)
		rebuild(d)
		d.wantSearchOf(0, "after "+name)
		d.commitAndFlush(inheritedCommits)
		d.wantSearchOf(1, "after "+name+" and a flush")
		if got := d.manifest().Gapless(); got != inheritedCommits {
			t.Errorf("after %s and a flush: Gapless = %d, want %d", name, got, inheritedCommits)
		}
	}
}

func TestFlushRecordsGapSearch(t *testing.T) {
	d := newRebuiltDB(t)
	d.forget()
	d.dropSetting("gapless")
	if _, segments := d.gaps(); segments == 0 {
		t.Error("Gaps reads nothing of a history that nobody has searched")
	}
	d.commitAndFlush(1)
	if got := d.manifest().Gapless(); got != inheritedCommits {
		t.Errorf("Gapless = %d, want %d", got, inheritedCommits)
	}
}

// The records behind damage were not read, and may be readable again later.
func TestGaplessEndsAtDamage(t *testing.T) {
	const damaged = 5
	d := newRebuiltDB(t)
	d.forget()
	d.dropSetting("gapless")
	d.damageRecord(damaged)
	d.commitAndFlush(1)
	if got := d.manifest().Gapless(); got != damaged-1 {
		t.Errorf("Gapless = %d, want %d", got, damaged-1)
	}
}

func TestUnlistedGapIsNeverSkipped(t *testing.T) {
	const lost = 5
	d := newRebuiltDB(t)
	d.forget()
	d.loseUnlisted(lost)
	d.wantGapAt(lost, "after the repair")
	d.commitAndFlush(1)
	d.wantGapAt(lost, "after a flush")
	d.forget()
	d.wantGapAt(lost, "after forget")
}

func TestRestoreDoesNotVouchForPlaceholder(t *testing.T) {
	const lost = 5
	d := newRebuiltDB(t)
	d.loseUnlisted(lost)
	d.restore()
	d.dropSetting("repair.gaps")
	d.wantGapAt(lost, "after the restore")
}

// A snapshot describes the data, and not how far one copy has searched it.
func TestSnapshotHasNoGapless(t *testing.T) {
	d := newRebuiltDB(t)
	d.forget()
	saved, err := snapshotfile.Open(vfs.OS, fixture.Snapshot(t, openTest(t, d.path, d.o)).Path)
	if err != nil {
		t.Fatal(err)
	}
	defer saved.Release()
	if got := snapshotfile.ManifestOf(&saved.Info).Setting("gapless", ""); got != "" {
		t.Errorf("the snapshot has the setting gapless %q, want none", got)
	}
}
