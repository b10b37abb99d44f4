package repair

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/history"
	"kvsh/engine/vfs"
)

// The tests in this file try single rules on tables and losses that are given directly, because
// real damage reaches some of their cases only rarely.

// gathererWith returns a gatherer for a database that ends at revision 10 and has these versions.
func gathererWith(t *testing.T, versions ...table.Version) *gatherer {
	t.Helper()
	dir := vfs.At(vfs.OS, t.TempDir())
	if err := manifest.MakeFolders(dir, table.Dir); err != nil {
		t.Fatal(err)
	}
	man := &manifest.Manifest{Ident: manifest.NewIdentity(time.Now()), HistoryFrom: 1}
	g := &gatherer{ctx: t.Context(), options: &Options{}}
	g.db, g.plan = &damagedDB{man: man}, &Plan{Rev: 10}
	g.log.end = log.Position{Rev: 10, Stamp: 10}
	g.tables = newTableSet(dir, man, dir, time.Now)
	t.Cleanup(g.close)

	table.Sort(versions)
	err := g.tables.writeNewRun(func(add func(*table.Version) error) error {
		return table.Each(g.ctx, table.FromSlice(versions, false), add)
	})
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func internalKey(family, key string) []byte { return table.AppendKey(nil, family, key) }

func versionOf(family, key string, rev engine.Rev) table.Version {
	return table.Version{Key: internalKey(family, key), Rev: rev, Stamp: engine.Stamp(rev), Origin: 1}
}

func TestMeasureAt(t *testing.T) {
	at := func(rev engine.Rev) table.Version { return versionOf("", "k", rev) }
	inferredDelete := table.Version{Key: internalKey("", "k"), Rev: 8, Stamp: 8, Deleted: true}
	for _, test := range []struct {
		name            string
		versions        []table.Version
		isLogComplete   bool
		keys, tolerance int64
	}{
		{"only the newest version counts", []table.Version{at(5), at(2)}, true, 1, 0},
		{"a later key is uncertain once", []table.Version{at(8), at(7)}, true, 0, 1},
		{"a write after the recovery hides nothing", []table.Version{at(9), at(2)}, true, 1, 0},
		{"an inferred delete is earlier", []table.Version{inferredDelete, at(2)}, true, 0, 0},
		{"an inferred delete may be a lost record", []table.Version{inferredDelete, at(2)}, false, 1, 1},
		{"an inferred delete may be an expiry", []table.Version{inferredDelete, at(7), at(2)}, true, 1, 1},
		{"a reserved key is left out", []table.Version{versionOf(history.SyncFamily, "k", 7)}, true, 0, 0},
	} {
		g := gathererWith(t, append(test.versions, versionOf("", "other", 1))...)
		g.losses = []*Loss{{First: 1, Last: 6, recoveredAt: 8}}
		got, err := g.measureAt(5, test.isLogComplete)
		if err != nil || got.Keys != test.keys+1 || got.maxExtra != test.tolerance || got.maxMissing != test.tolerance {
			t.Errorf("%s: measureAt = %+v, %v, want %d keys, give or take %d", test.name, got, err, test.keys+1, test.tolerance)
		}
	}
}

func TestWarningOfPreviouslyLostWrites(t *testing.T) {
	expiring := versionOf("", "ttl", 3)
	expiring.Expires = 1
	writes := []table.Version{
		versionOf("", "rewritten", 3), versionOf("orders", "k", 3), versionOf(history.SyncFamily, "k", 3), expiring,
	}
	for digest, keys := range map[string]string{DigestUnknown: `"ttl", "k" in "orders"`, DigestMatches: `"ttl"`} {
		g := gathererWith(t, append(slices.Clone(writes), versionOf("", "rewritten", 4))...)
		g.plan.Digest = digest
		for _, v := range writes {
			g.previouslyLost.add(&v, new(table.Version))
		}
		err := g.warnOfPreviouslyLostWrites()
		want := []string{"the sources have writes that an earlier repair lost, so these keys may change: " + keys}
		if err != nil || !slices.Equal(g.plan.Warnings, want) {
			t.Errorf("digest %s: Warnings = %q, %v, want %q", digest, g.plan.Warnings, err, want)
		}
	}
}

func TestResetSyncWatermark(t *testing.T) {
	const unchanged = 0
	key := internalKey(history.SyncFamily, history.NotedKey)
	metadata := []table.Version{versionOf(history.SyncFamily, "k", 2)}
	watermarkAt := func(rev engine.Rev) []table.Version {
		return []table.Version{versionOf(history.SyncFamily, history.NotedKey, rev)}
	}
	for _, test := range []struct {
		name         string
		versions     []table.Version
		losses       []*Loss
		isUnopenable bool
		want         uint64
	}{
		{"never synced", nil, []*Loss{{First: 3, Last: 4}}, false, unchanged},
		{"metadata survives", metadata, []*Loss{{First: 3, Last: 4}}, false, 4},
		{"a bound is metadata", nil, []*Loss{{First: 3, Last: 4, lo: key}}, false, 4},
		{"other keys are lost", metadata, []*Loss{{First: 3, Last: 4, lo: internalKey("orders", "k")}}, false, unchanged},
		{"recovered", metadata, []*Loss{{First: 3, Last: 4, recoveredAt: 4}}, false, unchanged},
		{"a later recovered loss", metadata, []*Loss{{First: 3, Last: 4}, {First: 6, Last: 7, recoveredAt: 7}}, false, 7},
		{"an earlier repair", metadata, []*Loss{{First: 3, Last: 4, isFromEarlierRepair: true}}, false, unchanged},
		{"after the end", metadata, []*Loss{{First: 11, Last: 11}}, false, unchanged},
		{"beyond the end", metadata, []*Loss{{First: 9, Last: 12}}, false, 10},
		{"a later watermark", watermarkAt(4), []*Loss{{First: 3, Last: 4}}, false, unchanged},
		{"a watermark at the end", watermarkAt(10), []*Loss{{First: 9, Last: 12}}, false, unchanged},
		{"a truncated snapshot", nil, []*Loss{{Last: table.Newest}}, true, 10},
	} {
		g := gathererWith(t, test.versions...)
		g.db.isUnopenable = test.isUnopenable
		g.plan.Lost = []LostKey{{Family: history.SyncFamily, Key: history.NotedKey}}
		b := builder{ctx: g.ctx, db: g.db, tables: g.tables, log: &g.log, plan: g.plan, losses: test.losses}
		if err := b.resetSyncWatermark(); err != nil {
			t.Fatal(err)
		}

		tables := g.tables.viewAll()
		got, _, err := tables.Get(key, table.Newest)
		var want []byte
		if test.want != unchanged {
			want = append(binary.BigEndian.AppendUint64(nil, test.want), make([]byte, 16)...)
		}
		isListed := len(g.plan.Lost) > 0
		if err != nil || !slices.Equal(got.Value, want) || isListed != (test.want == unchanged) {
			t.Errorf("%s: watermark = %x, %v, Lost = %v, want %x", test.name, got.Value, err, g.plan.Lost, want)
		}
		tables.Release()
	}
}
