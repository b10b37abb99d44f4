package local

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"path/filepath"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/scripts/search"
)

// checkReads reads everything of an image. Each result must be right, or an error with the file and the
// reason. check returns the first one that is neither.
func checkReads(c *fixture.Sample, img fixture.Image) error {
	_, err := tryReads(c, img)
	return err
}

// tryReads is like check. It also returns the first error that a read has returned.
func tryReads(c *fixture.Sample, img fixture.Image) (refused, wrong error) {
	orHonest := func(what string, err error) error {
		if refused == nil {
			refused = err
		}
		return orHonest(what, err)
	}
	wrong = readScope(c, img, wholeScope(c), orHonest)
	return refused, wrong
}

// A flipScope says what to read of an image.
type flipScope struct {
	newest bool // read the newest state, and single keys
	past   []engine.Rev
	events [][2]engine.Rev // read the writes of these revisions, from the first to the last
}

func wholeScope(c *fixture.Sample) flipScope {
	return flipScope{newest: true, past: c.Past, events: [][2]engine.Rev{{1, c.Model.Rev()}}}
}

// affectedScope returns which reads need a file. Damage to the file can affect no others.
func affectedScope(c *fixture.Sample, name string) (s flipScope) {
	switch path.Dir(name) {
	case table.Dir:
		s.newest = true
		for _, rev := range c.Loads { // the log does not have their writes
			s.events = append(s.events, [2]engine.Rev{rev, rev})
		}
		return s
	case log.Dir, log.HistoryDir:
		first, _ := log.ParseSegmentName(path.Base(name))
		last := c.Model.Rev()
		for other := range c.Img {
			if next, ok := log.ParseSegmentName(path.Base(other)); ok && next > first {
				last = min(last, next-1)
			}
		}
		for _, at := range c.Past {
			if at >= first && at <= last {
				s.past = append(s.past, at)
			}
		}
		s.newest = path.Dir(name) == log.Dir
		s.events = [][2]engine.Rev{{first, last}}
		return s
	}
	return wholeScope(c)
}

// readScope reads what the scope says.
func readScope(c *fixture.Sample, img fixture.Image, s flipScope, orHonest func(string, error) error) error {
	ctx := context.Background()
	db, err := Open("db", Options{Now: c.Clock.Now, FS: fixture.ImageFS{Img: img}, ReadOnly: true, sizes: lawSizes})
	if err != nil {
		return orHonest("open", err)
	}
	defer db.Close()
	// Read single keys first, before anything is verified. One of them does not exist.
	err = db.View(ctx, func(tx engine.Tx) error {
		want := c.Now
		for i := 0; i < 90 && s.newest; i += 9 {
			key := fmt.Sprintf("k%03d", i)
			e, err := tx.Get(key)
			w, ok := want[fixture.UserKey(key)]
			switch {
			case errors.Is(err, engine.ErrNotFound) && ok, err == nil && (!ok || fixture.CellOf(e) != w):
				return fmt.Errorf("Get(%q) = %q, %v, want %q, %t", key, e.Value, err, w.Value, ok)
			case err != nil && !errors.Is(err, engine.ErrNotFound):
				return err
			}
		}
		return nil
	})
	if err := orHonest("get", err); err != nil {
		return err
	}
	revs := slices.Clone(s.past)
	if s.newest {
		revs = append(revs, engine.Newest)
	}
	for _, at := range revs {
		want := c.Now
		if at != engine.Newest {
			want = c.Model.Past(at)
		}
		got, rev, err := fixture.Dump(db, at)
		if err == nil && at == engine.Newest && rev != c.Model.Rev() {
			return fmt.Errorf("the newest revision is %d, want %d", rev, c.Model.Rev())
		}
		if err == nil {
			if d := fixture.Differ(got, want); d != "" {
				return fmt.Errorf("revision %d: %s", at, d)
			}
		} else if err := orHonest(fmt.Sprintf("revision %d", at), err); err != nil {
			return err
		}
	}
	for _, span := range s.events {
		all := make([]string, len(c.Events))
		err := db.eachWrite(ctx, span[0], span[1], func(r *log.Record, v *table.Version) error {
			all[r.Rev] += fixture.EventText(r, v)
			return nil
		})
		if err != nil {
			if err := orHonest("events", err); err != nil {
				return err
			}
		} else if !slices.Equal(all[span[0]:span[1]+1], c.Events[span[0]:span[1]+1]) {
			return fmt.Errorf("events from %d to %d differ", span[0], span[1])
		}
	}
	return nil
}

// orHonest returns nil for an error with the file and the reason of the damage. It returns all
// other errors.
func orHonest(what string, err error) error {
	if err == nil || fixture.IsHonest(err) {
		return nil
	}
	return fmt.Errorf("%s: %w", what, err)
}

// maxFlipMemory is how many bytes a read may allocate. The database has a few dozen kilobytes.
const maxFlipMemory = 48 << 20

func allocated() uint64 {
	s := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// If a bit of any file is wrong, it is never read as data and hides no key, and the engine does not
// panic or use too much memory. For each bit, the test reads what needs the file. For one in
// sixteen, it reads everything.
func TestLawFlippedBitRead(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // collecting garbage takes most of the time
	c := fixture.NewSample(t)
	if err := checkReads(c, c.Img); err != nil {
		t.Fatalf("before any flip: %v", err)
	}
	otherBoot := maps.Clone(c.Img)
	otherBoot[log.MarkFile] = fixture.AsOtherBoot(t, c.Img[log.MarkFile])
	files := slices.DeleteFunc(c.Img.Files(), func(name string) bool { return len(c.Img[name]) == 0 })
	search.Rounds(t, 1000, func(t *testing.T, r *rand.Rand) {
		name := files[r.IntN(len(files))]
		bit := r.IntN(8 * len(c.Img[name]))
		img, scope := c.Img, affectedScope(c, name)
		if r.IntN(2) == 0 {
			img = otherBoot // after a restart of the machine, reading the log takes another path
		}
		if r.IntN(16) == 0 {
			scope = wholeScope(c)
		}
		before := allocated()
		err := fixture.Guarded(func() error { return readScope(c, img.Flipped(name, bit), scope, orHonest) })
		if took := allocated() - before; took > maxFlipMemory {
			t.Errorf("%s, bit %d of byte %d flipped: %d bytes allocated", name, bit%8, bit/8, took)
		}
		if err != nil {
			t.Errorf("%s, bit %d of byte %d flipped: %v", name, bit%8, bit/8, err)
		}
	})
}

// If a bit of any file is wrong, a write returns an error, or it leaves a database that reads
// exactly as it should. That includes the flushes and merges after the write.
func TestLawFlippedBitWrite(t *testing.T) {
	c := fixture.NewSample(t)
	dir := filepath.Join(fixture.Dir(t), "db")
	var names []string
	for name, b := range c.Img {
		if len(b) > 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	search.Rounds(t, 100, func(t *testing.T, r *rand.Rand) {
		name := names[r.IntN(len(names))]
		if r.IntN(3) == 0 {
			name = []string{log.MarkFile, manifest.File, manifest.CopyFile}[r.IntN(3)]
		}
		bit := r.IntN(8 * len(c.Img[name]))
		c.Img.Flipped(name, bit).Write(t, dir)
		if err := fixture.Guarded(func() error { return checkWrites(t, c, dir, r) }); err != nil {
			t.Fatalf("%s, bit %d of byte %d flipped: %v", name, bit%8, bit/8, err)
		}
	})
}

func checkWrites(t *testing.T, c *fixture.Sample, dir string, r *rand.Rand) error {
	o := Options{MustExist: true, Now: c.Clock.Now, Author: "w", sizes: lawSizes}
	o.sizes.minHistory = 1 << 20
	db, err := Open(dir, o)
	if err != nil {
		return orHonest("open", err)
	}
	defer db.Close()
	want := c.Model.Newest().At(c.Clock.Ms)
	for i := range 3 {
		writes := map[string]*fixture.Cell{fixture.UserKey(fmt.Sprintf("k%03d", r.IntN(100))): {Value: "w"}}
		rev, err := fixture.UpdateAll(db, writes)
		if err != nil {
			if errors.Is(err, engine.ErrUnknownOutcome) {
				return err
			}
			return orHonest("update", err)
		}
		if rev != c.Model.Rev()+engine.Rev(i)+1 {
			return fmt.Errorf("update made revision %d, the newest was %d", rev, c.Model.Rev()+engine.Rev(i))
		}
		maps.DeleteFunc(want, func(ikey string, _ fixture.Cell) bool { return writes[ikey] != nil })
		for ikey, w := range writes {
			want[ikey] = *w
		}
	}
	if r.IntN(3) == 0 {
		err := db.Compact(context.Background(), CompactOptions{})
		if err := orHonest("compact", err); err != nil {
			return err
		}
	}
	got, _, err := fixture.Dump(db, engine.Newest)
	if err != nil {
		return orHonest("read after the write", err)
	}
	if d := fixture.Differ(got, want); d != "" {
		return fmt.Errorf("after the write: %s", d)
	}
	return nil
}
