package backups

import (
	"testing"
	"time"

	"kvsh/engine/disk/manifest"
)

func TestLastWithHistory(t *testing.T) {
	old := Backup{Rev: 50, Created: time.Now().Add(-48 * time.Hour), History: manifest.ParseHistory("10.9.a.true.log:12-13")}
	for _, c := range []struct {
		name, history string // of the later snapshot
		restored      manifest.Restore
		keep          time.Duration
		isSpared      bool
	}{
		{name: "same history", history: "10.9.a.true.log:12-13", keep: 7 * day},
		{name: "flag dropped", history: "0.0.0.false.", keep: 7 * day, isSpared: true},
		{name: "flag dropped long ago", history: "0.0.0.false.", keep: day},
		{name: "forget and compact", history: "60.59.b.true.", keep: 7 * day},
		{name: "trim by an older release", history: "30.29.a.false.", keep: 7 * day},
		{name: "restore", history: "51.50.b.false.", restored: manifest.Restore{Stamp: 50, Rev: 50}, keep: 7 * day, isSpared: true},
		{name: "nightly reset", history: "52.51.b.false.", restored: manifest.Restore{Stamp: 3, Rev: 51}, keep: 7 * day},
		{name: "repair of the oldest records", history: "30.29.b.false.", keep: 7 * day, isSpared: true},
		{name: "repair in the middle", history: "10.9.b.true.log:12-13,state:20-55", keep: 7 * day, isSpared: true},
		{name: "repair of later records", history: "10.9.b.true.log:12-13,log:51-52,end:50-50", keep: 7 * day},
	} {
		later := Backup{History: manifest.ParseHistory(c.history), Provenance: manifest.Provenance{Restored: c.restored}}
		if got := later.History.String(); got != c.history {
			t.Errorf("ParseHistory(%q) = %s", c.history, got)
		}
		if got := len(Series{later, old}.lastWithHistory(c.keep)) > 0; got != c.isSpared {
			t.Errorf("%s: the earlier snapshot is spared: %t, want %t", c.name, got, c.isSpared)
		}
	}
}
