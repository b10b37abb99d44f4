package local

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// After ForgetSpans, no file has a value that the keys had up to the end of their spans. Everything
// else reads as before, at every revision, and so do later values of the keys. ForgetEarlier also keeps the values
// of that revision.
func TestLawForget(t *testing.T) {
	search.Rounds(t, 20, func(t *testing.T, r *rand.Rand) {
		ctx, clock, parent := t.Context(), fixture.NewClock(), fixture.Dir(t)
		dir := filepath.Join(parent, "a.kv")
		o := Options{Now: clock.Now, sizes: lawSizes}
		db := mustOpen(t, dir, o)
		defer db.Close()
		model := fixture.NewModel()
		written := make(map[string]engine.Rev) // the values of the keys to forget
		for i := range 10 + r.IntN(60) {
			clock.Ms++
			writes := make(map[string]*fixture.Cell)
			for range 1 + r.IntN(3) {
				n := r.IntN(6)
				ikey := fmt.Sprintf("f\x00%d", n)
				if writes[ikey] = nil; r.IntN(4) > 0 {
					writes[ikey] = &fixture.Cell{Value: fmt.Sprintf("value-%d-%d-%016x%0*d", n, i, r.Uint64(), r.IntN(300), 0)}
				}
				if c := writes[ikey]; n < 2 && c != nil {
					written[c.Value] = engine.Rev(i + 1)
				}
			}
			if r.IntN(10) == 0 { // large enough for a table of its own
				clear(writes)
				writes["f\x001"] = &fixture.Cell{Value: fmt.Sprintf("loaded-%d-%01000d", i, 0)}
				written[writes["f\x001"].Value] = engine.Rev(i + 1)
				item := func(yield func(engine.Write, error) bool) {
					yield(engine.Write{Family: "f", Key: "1", Value: []byte(writes["f\x001"].Value)}, nil)
				}
				if _, err := db.Load(ctx, item, engine.Replace); err != nil {
					t.Fatal(err)
				}
			} else {
				fixture.MustUpdate(t, db, writes)
			}
			model.Commit(writes, 0)
			if r.IntN(20) == 0 {
				if err := db.Compact(ctx, CompactOptions{}); err != nil {
					t.Fatal(err)
				}
			}
		}
		notes := filepath.Join(dir, "notes.txt") // a file of the user
		if err := os.WriteFile(notes, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		upTo := engine.Rev(r.IntN(int(model.Rev()) + 1))
		if r.IntN(2) == 0 {
			upTo = model.Rev()
		}
		keys := []string{"0", "1", "none"}
		forget := func() error {
			return ForgetSpans(ctx, dir, func() ([]engine.Span, error) { return wholePastOf("f", keys, upTo), nil }, o)
		}
		kept := make(map[string]bool)
		if r.IntN(2) == 0 {
			forget = func() error {
				return ForgetEarlier(ctx, dir, "f", keys, func() (engine.Rev, error) { return upTo, nil }, o)
			}
			for _, cell := range model.States[upTo] {
				kept[cell.Value] = true
			}
		}
		if err := forget(); err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(notes); err != nil {
			t.Fatalf("a file that is not of the database is gone: %v", err)
		}
		entries, err := os.ReadDir(parent)
		if err != nil || len(entries) != 1 {
			t.Fatalf("beside the database: %v, %v", entries, err)
		}
		for name, data := range fixture.ReadImage(t, dir) {
			for secret, rev := range written {
				if rev <= upTo && !kept[secret] && bytes.Contains(data, []byte(secret)) {
					t.Fatalf("%s holds %.40s", name, secret)
				}
			}
		}
		if report, err := repair.Check(ctx, nil, dir, true); err != nil || report.Verdict != repair.VerdictClean {
			t.Fatalf("Check = %+v, %v", report, err)
		}
		db = mustOpen(t, dir, o)
		defer db.Close()
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{"f\x00new": {Value: "x"}})
		model.Commit(map[string]*fixture.Cell{"f\x00new": {Value: "x"}}, 0)
		for rev, want := range model.States {
			if rev == 0 {
				continue // the empty state before the first commit
			}
			for _, ikey := range []string{"f\x000", "f\x001"} {
				if c, ok := want[ikey]; ok && written[c.Value] <= upTo && !kept[c.Value] {
					delete(want, ikey)
				}
			}
			got, _, err := fixture.Dump(db, engine.Rev(rev))
			if errors.Is(err, engine.ErrHistoryGone) {
				continue
			}
			if err != nil || fixture.Differ(got, want) != "" {
				t.Fatalf("revision %d of %d: %v %s", rev, model.Rev(), err, fixture.Differ(got, want))
			}
		}
	})
}

// If Forget stops at any call, the old or the new database is at the path, and the next Forget
// succeeds.
func TestForgetStopped(t *testing.T) {
	if runtime.GOOS != "linux" && runtime.GOOS != "darwin" {
		t.Skip("this system cannot exchange names")
	}
	origin := openTest(t, filepath.Join(fixture.Dir(t), "a.kv"), Options{})
	fixture.MustUpdate(t, origin, map[string]*fixture.Cell{"\x00a": {Value: "secret"}, "\x00b": {Value: "1"}})
	fixture.MustUpdate(t, origin, map[string]*fixture.Cell{"\x00a": nil, "\x00b": {Value: "2"}})
	for n := 0; ; n++ {
		path := filepath.Join(fixture.Dir(t), "a.kv")
		if err := os.CopyFS(path, os.DirFS(origin.path)); err != nil {
			t.Fatal(err)
		}
		stopped := Forget(t.Context(), path, "", []string{"a"}, Options{FS: fixture.ExchangeStopFS{StopFS: &fixture.StopFS{FS: vfs.OS, Left: n}, Once: false}})
		if stopped != nil && !errors.Is(stopped, fixture.ErrStopped) {
			t.Fatalf("step %d: %v", n, stopped)
		}
		for again := range 2 {
			db := openTest(t, path, Options{MustExist: true})
			state, _, err := fixture.Dump(db, engine.Newest)
			if err != nil || len(state) != 1 || state["\x00b"].Value != "2" {
				t.Fatalf("step %d, %v: %v, %v", n, stopped, state, err)
			}
			if again == 0 {
				if err := Forget(t.Context(), path, "", []string{"a"}, Options{}); err != nil {
					t.Fatalf("after a stop at step %d: %v", n, err)
				}
			}
		}
		for name, data := range fixture.ReadImage(t, path) {
			if bytes.Contains(data, []byte("secret")) {
				t.Fatalf("after a stop at step %d %s holds the value", n, name)
			}
		}
		if stopped == nil {
			return
		}
	}
}

// StoredVersions yields values from before the beginning of history, as long as a file has them.
// Otherwise nobody would know that they must be erased.
func TestStoredVersions(t *testing.T) {
	clock := fixture.NewClock()
	o := Options{Now: clock.Now, sizes: lawSizes}
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	db := openTest(t, dir, o)
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{"\x00pw": {Value: "secret"}})
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{"\x00pw": nil})
	cut := 0
	for n := range 100 {
		clock.Ms += 5 * 3600 * 1000 // several commits a day, so that history begins within a segment
		fixture.MustUpdate(t, db, map[string]*fixture.Cell{fmt.Sprintf("\x00%d", n): {Value: fmt.Sprintf("%0200d", n)}})
		isStored, seen := false, 0
		for _, data := range fixture.ReadImage(t, dir) {
			isStored = isStored || bytes.Contains(data, []byte("secret"))
		}
		for v, err := range db.StoredVersions(t.Context(), "", "pw") {
			if err != nil {
				t.Fatal(err)
			}
			if !v.Deleted {
				seen++
			}
		}
		if isStored && seen == 0 {
			t.Fatalf("after %d commits a file holds the value, and StoredVersions does not yield it", n)
		}
		for range db.Versions(t.Context(), "", "pw") {
			seen--
		}
		if seen > 0 {
			cut++
		}
	}
	if cut == 0 {
		t.Error("the value was never stored and not in history")
	}
}
