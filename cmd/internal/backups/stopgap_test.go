package backups

import (
	"slices"
	"testing"
	"time"

	"kvsh/engine/backup"
)

// After a repair, the stopgaps take none of the places that --keep gives to regular snapshots.
func TestStopgapsDisplaceNoRegularSnapshot(t *testing.T) {
	var series Series
	for i, name := range []string{"new", "stopgap 2", "stopgap 1", "old 2", "old 1"} {
		info := backup.Info{Path: name, Created: time.Unix(int64(100-i), 0)}
		series = append(series, Backup{Info: info, isStopgap: name[0] == 's'})
	}
	rules, _ := ParseKeep("2")
	var got []string
	for _, b := range rules.unkept(series) {
		got = append(got, b.Path)
	}
	if want := []string{"stopgap 1", "old 1"}; !slices.Equal(got, want) {
		t.Errorf("unkept = %q, want %q", got, want)
	}
}
