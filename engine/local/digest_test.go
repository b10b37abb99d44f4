package local

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/digest"
	"kvsh/engine/internal/fixture"
	"kvsh/scripts/search"
)

// checkDigest compares the stored digest with one computed from the tables. It returns the manifest.
func checkDigest(t testing.TB, db *DB) *manifest.Manifest {
	t.Helper()
	base, _, err := db.reload()
	if err != nil {
		t.Fatal(err)
	}
	defer base.Release()
	stored := digest.Stored(base.Man)
	if computed, err := digest.OfTables(t.Context(), base, stored.Rev); err != nil || computed != stored {
		t.Fatalf("the tables have the digest %+v, %v, but %+v is stored", computed, err, stored)
	}
	return base.Man
}

// openWithManyKeys returns a database whose table has n keys, a few hundred in each block.
func openWithManyKeys(t *testing.T, n int) *DB {
	db := mustOpen(t, filepath.Join(fixture.Dir(t), "db"), Options{})
	writes := make(map[string]*fixture.Cell)
	for i := range n {
		writes[fixture.UserKey(fmt.Sprintf("k%06d", i))] = &fixture.Cell{Value: strings.Repeat("old", 30)}
	}
	fixture.MustUpdate(t, db, writes)
	if err := db.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	return db
}

// A load and the digest find the old version of each key, whether they step, skip or seek to it, in any number of runs.
func TestLawDigestOfScatteredLoads(t *testing.T) {
	step := digestStep
	digestStep = time.Hour
	defer func() { digestStep = step }()
	search.Rounds(t, 3, func(t *testing.T, r *rand.Rand) {
		const keys = 20_000
		clock := fixture.NewClock()
		o := Options{Now: clock.Now, sizes: sizes{segment: 1 << 20, flush: 1 << 20, mergeStep: 1 << 16, loadMemory: 1 << 20}}
		db := openTest(t, filepath.Join(fixture.Dir(t), "db"), o)
		model := make(map[string]engine.Entry)
		for _, maxGap := range []int{2, 100, 5, 3000, 1, 30, 500, 3, 100} {
			var items []engine.Write
			var want engine.LoadResult
			for i := r.IntN(maxGap); i < keys; i += 1 + r.IntN(maxGap) {
				w := engine.Write{Key: fmt.Sprintf("%05d", i), Delete: r.IntN(8) == 0}
				if !w.Delete {
					w.Value = fmt.Append(nil, r.IntN(3))
				}
				if !w.Delete && r.IntN(8) == 0 {
					w.Expires = clock.Now().Add(time.Minute)
				}
				items = append(items, w)
				old, exists := model[w.Key]
				old.Deleted = old.Deleted || !exists
				next := engine.Entry{Value: w.Value, Size: len(w.Value), Expires: w.Expires, Deleted: w.Delete}
				if _, err := want.Count(engine.Replace, clock.Now(), &old, &next); err != nil {
					t.Fatal(err)
				}
				model[w.Key] = next
			}
			got, err := db.Load(t.Context(), yieldItems(items), engine.Replace)
			want.Rev = got.Rev
			if err != nil || got != want {
				t.Fatalf("Load with gaps up to %d = %+v, %v, want %+v", maxGap, got, err, want)
			}
			if stored := digest.Stored(checkDigest(t, db)); stored.Rev != got.Rev {
				t.Fatalf("the digest is of revision %d, want %d", stored.Rev, got.Rev)
			}
			clock.Ms += 25_000
		}
	})
}

// If the old versions take too long to read, the digest lags, and later commits complete it. They may flush and merge meanwhile.
func TestDigestCatchesUpInSteps(t *testing.T) {
	step := digestStep
	digestStep = -1
	defer func() { digestStep = step }()
	const keys = 30_000
	r, db := search.Rand(t), openWithManyKeys(t, keys)
	scatter := func(n int) {
		writes := make(map[string]*fixture.Cell)
		for range n {
			writes[fixture.UserKey(fmt.Sprintf("k%06d", r.IntN(keys+100)))] = []*fixture.Cell{nil, {Value: "new"}}[r.IntN(2)]
		}
		fixture.MustUpdate(t, db, writes)
	}
	for range 5 {
		scatter(300)
		if err := db.maintain(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		if man := checkDigest(t, db); digest.Stored(man).Rev == man.Flushed.Rev {
			t.Fatal("the digest does not lag")
		}
	}
	for commits := 0; digest.IsCatchingUp(checkDigest(t, db)); commits++ {
		if commits == 100 {
			t.Fatal("the digest does not catch up")
		}
		scatter(1)
	}
	if man := checkDigest(t, db); digest.Stored(man).Rev != man.Flushed.Rev {
		t.Errorf("the digest is of revision %d, want %d", digest.Stored(man).Rev, man.Flushed.Rev)
	}
}

// Keys that are less than a block apart are found without a seek. That still reads the whole table, so the deadline applies.
func TestDigestLagsWithoutSeeks(t *testing.T) {
	step := digestStep
	digestStep = -1
	defer func() { digestStep = step }()
	const keys = 30_000
	db := openWithManyKeys(t, keys)
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("z"): {Value: "in a second run"}})
	if err := db.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	writes := make(map[string]*fixture.Cell)
	for i := 0; i < keys; i += 100 {
		writes[fixture.UserKey(fmt.Sprintf("k%06d", i))] = &fixture.Cell{Value: "new"}
	}
	fixture.MustUpdate(t, db, writes)
	if err := db.maintain(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	if !digest.IsCatchingUp(checkDigest(t, db)) {
		t.Error("the digest ran past its deadline")
	}
}

func TestDigestFailsNoFlush(t *testing.T) {
	db := openWithManyKeys(t, 1000)
	before := checkDigest(t, db)
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("k000000"): {Value: "new"}})
	dir := db.dir.Path()
	db.Close()
	fixture.Flip(t, filepath.Join(dir, table.FileName(before.Tables[0].Ref.ID)), 100, 0)

	db = mustOpen(t, dir, Options{})
	if err := db.Flush(t.Context()); err != nil {
		t.Fatalf("Flush = %v", err)
	}
	man, err := manifest.Read(db.dir)
	if err != nil || man.Flushed.Rev != 2 || digest.Stored(man) != digest.Stored(before) || digest.IsCatchingUp(man) {
		t.Errorf("MANIFEST = %+v, %v, want revision 2 with the digest of revision 1", man, err)
	}
}

// On a full disk, the digest gives way if MANIFEST has no room to grow.
func TestDigestYieldsOnFullDisk(t *testing.T) {
	l := newLife(t)
	l.overwrite(40)
	if err := l.db.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	err := l.db.changeManifest(t.Context(), func(next *manifest.Manifest) error {
		for padding := "x"; len(next.Encode())%diskBlock != 0; padding += "x" {
			next.Set("padding", padding)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	l.disk.capacity = l.disk.used()
	err = l.db.changeOnFullDisk(t.Context(), func(next *manifest.Manifest) error {
		next.SetPurged(1, l.now)
		return nil
	})
	if err != nil {
		t.Errorf("changeOnFullDisk = %v", err)
	}
}
