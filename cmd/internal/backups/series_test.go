package backups

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
)

// A savedAt describes a snapshot of one database by small numbers. Its revision and stamp are the day on which it was saved.
type savedAt struct {
	day, restoredFrom int
	host, path        uint64
	directory         uint64 // every directory also holds another copy of the database
}

func (s savedAt) backup() Backup {
	b := Backup{Name: "app"}
	b.Path, b.Source = fmt.Sprint("day", s.day), fmt.Sprint("id-", s.directory)
	b.Rev, b.Stamp, b.Created = engine.Rev(s.day), engine.Stamp(s.day), time.Date(2020, 1, s.day, 0, 0, 0, 0, time.UTC)
	b.Place = manifest.Place{Inode: s.directory}
	b.Provenance.Location = manifest.Location{Host: s.host, Path: s.path}
	if s.restoredFrom > 0 {
		b.Provenance.Restored = manifest.Restore{Stamp: engine.Stamp(s.restoredFrom), Copy: s.directory}
	}
	return b
}

// What restore takes without the name of a database, and what --keep 1 removes for the database that was saved last.
func TestSeriesAcrossHosts(t *testing.T) {
	for _, c := range []struct {
		name             string
		saved            []savedAt // the oldest first
		restores, prunes string
	}{
		{"new machine", []savedAt{{1, 0, 1, 1, 1}, {2, 1, 2, 1, 2}}, "day2", ""},
		{"third machine", []savedAt{{1, 0, 1, 1, 1}, {2, 1, 2, 1, 2}, {3, 2, 3, 1, 3}}, "day3", ""},
		{"test server beside a live original", []savedAt{{1, 0, 1, 1, 1}, {2, 0, 1, 1, 1}, {3, 1, 2, 1, 2}}, "", ""},
		{"test copy restored at another path", []savedAt{{1, 0, 1, 1, 1}, {2, 1, 1, 2, 2}}, "", ""},
		{"cloned machine", []savedAt{{1, 0, 1, 1, 1}, {2, 0, 2, 1, 1}, {3, 0, 2, 1, 1}}, "day3", "day2"},
		{"containers with random names", []savedAt{{1, 0, 1, 1, 1}, {2, 0, 2, 1, 1}, {3, 0, 3, 1, 1}}, "day3", "day2 day1"},
		{"release 0.3.0, then a new disk", []savedAt{{1, 0, 0, 0, 1}, {2, 0, 1, 1, 1}, {3, 2, 1, 1, 2}}, "day3", "day2 day1"},
		{"copy of a database from release 0.3.0", []savedAt{{1, 0, 0, 0, 1}, {2, 1, 1, 2, 2}}, "", ""},
	} {
		var all []Backup
		for _, s := range c.saved {
			all = append(all, s.backup())
		}
		d := Database{Backup: all[len(all)-1]}
		var pruned []string
		for _, b := range d.snapshotsToPrune(d.SeriesIn(all), KeepRules{{1, keepPeriods['y']}}) {
			pruned = append(pruned, b.Path)
		}
		newest, why := new(Request).choose(choiceInput{all: all})
		if why != nil {
			newest = Backup{}
		}
		if got := strings.Join(pruned, " "); newest.Path != c.restores || got != c.prunes {
			t.Errorf("%s: restores %q (%v) and prunes %q, want %q and %q", c.name, newest.Path, why, got, c.restores, c.prunes)
		}
	}
}
