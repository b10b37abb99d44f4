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
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/table"
	"kvsh/scripts/search"
)

// A flipCase is a database with every kind of file, and what must be read from it.
type flipCase struct {
	img    image
	model  *lawModel
	past   []engine.Rev
	events []string     // the expected writes of each revision that is kept
	older  []image      // earlier versions of the files
	now    lawState     // the newest state
	loads  []engine.Rev // the revisions of bulk loads
	clock  *lawClock

	versions map[lawVersion]bool // see versionsOf
}

func newFlipCase(t *testing.T) *flipCase {
	t.Helper()
	ctx := context.Background()
	dir := filepath.Join(lawDir(t), "db")
	c := &flipCase{model: newLawModel(), clock: newLawClock()}
	s := lawSizes
	s.fold, s.keep, s.small = 3<<10, 1<<20, 300
	db := mustOpen(t, dir, Options{Now: c.clock.now, Author: "w", sizes: s})
	defer db.Close()
	load := func(prefix string) {
		writes := make(map[string]*cell)
		for i := range 30 {
			writes[userIKey(fmt.Sprintf("%s%02d", prefix, i))] = &cell{value: "loaded"}
		}
		res, err := db.Load(ctx, func(yield func(engine.Write, error) bool) {
			for ikey, w := range writes {
				if !yield(engine.Write{Key: string(table.UserKey([]byte(ikey))), Value: []byte(w.value)}, nil) {
					return
				}
			}
		}, engine.Replace)
		if err != nil {
			t.Fatal(err)
		}
		c.model.made(writes, c.clock.now())
		c.loads = append(c.loads, res.Rev)
	}
	for i := range 230 {
		c.clock.ms += 5
		switch i {
		case 60:
			load("first-")
		case 215:
			if err := db.fold(ctx); err != nil { // fold, but do not merge
				t.Fatal(err)
			}
			unlock, err := db.lockTables(t.Context(), 0) // prevent folds, so that later records stay in the log
			if err != nil || unlock == nil {
				t.Fatalf("lockTables: %t, %v", unlock == nil, err)
			}
			defer unlock()
		case 224:
			load("second-")
		}
		writes := map[string]*cell{userIKey(fmt.Sprintf("k%03d", i*7%90)): {value: fmt.Sprint("v", i)}}
		switch i % 10 {
		case 3:
			writes[userIKey(fmt.Sprintf("k%03d", i%90))] = nil
		case 6:
			writes["fam\x00"+fmt.Sprintf("f%d", i%20)] = &cell{value: "x", expires: c.clock.ms + 10_000 - int64(i)*40}
		}
		for ikey, w := range writes {
			if w != nil && w.expires != 0 && w.expires <= c.clock.ms {
				writes[ikey] = nil
			}
		}
		mustUpdate(t, db, writes)
		c.model.made(writes, db.opts.now())
		switch i {
		case 30, 120, 200, 222, 228:
			c.older = append(c.older, readImage(t, dir))
		}
	}
	c.img = readImage(t, dir)
	c.now = c.model.newest().at(c.clock.ms)
	c.past = []engine.Rev{1, 60, 61, 150, c.model.rev() - 3, c.model.rev()}
	c.events = make([]string, c.model.rev()+1)
	err := db.eachWrite(ctx, 1, c.model.rev(), func(r *log.Record, v *table.Version) error {
		c.events[r.Rev] += eventText(r, v)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	c.hasAllKinds(t, db)
	return c
}

// eventText formats a write of a record.
func eventText(r *log.Record, v *table.Version) string {
	return fmt.Sprintf("%d %q %q %d %t;", r.Stamp, v.Key, v.Value, v.Expires, v.Deleted)
}

// hasAllKinds fails the test if a kind of file is missing, because then the test would check too
// little.
func (c *flipCase) hasAllKinds(t *testing.T, db *DB) {
	t.Helper()
	b, _, err := db.reload()
	if err != nil {
		t.Fatal(err)
	}
	defer b.Release()
	kinds := make(map[table.Kind]int)
	for _, r := range b.Runs {
		for _, l := range r.Tables {
			tab, err := l.Open()
			if err != nil {
				t.Fatal(err)
			}
			kinds[tab.Info.Kind]++
		}
	}
	if _, err := b.Tail.Sources(&table.Query{}, table.Newest); err != nil {
		t.Fatal(err)
	}
	history := 0
	for name := range c.img {
		if strings.HasPrefix(name, log.HistoryDir+"/0") {
			history++
		}
	}
	if kinds[table.KindFold] == 0 || kinds[table.KindMerge] == 0 || len(b.Tail.Ingested) == 0 || history < 2 || b.Man.Folded.Rev == db.end.Rev {
		t.Fatalf("tables by kind %v, %d ingested in the tail, %d segments of history: want some of each", kinds, len(b.Tail.Ingested), history)
	}
}

// flipped returns the image with one bit of one file changed.
func (img image) flipped(name string, bit int) image {
	img = maps.Clone(img)
	b := slices.Clone(img[name])
	b[bit/8] ^= 1 << (bit % 8)
	img[name] = b
	return img
}

// check reads everything of an image. Each result must be right, or an error with the file and the
// reason. check returns the first one that is neither.
func (c *flipCase) check(img image) error {
	_, err := c.reads(img)
	return err
}

// reads is like check. It also returns the first error that a read has returned.
func (c *flipCase) reads(img image) (refused, wrong error) {
	orHonest := func(what string, err error) error {
		if refused == nil {
			refused = err
		}
		return orHonest(what, err)
	}
	wrong = c.readScope(img, c.everything(), orHonest)
	return refused, wrong
}

// A flipScope says what to read of an image.
type flipScope struct {
	newest bool // read the newest state, and single keys
	past   []engine.Rev
	events [][2]engine.Rev // read the writes of these revisions, from the first to the last
}

func (c *flipCase) everything() flipScope {
	return flipScope{newest: true, past: c.past, events: [][2]engine.Rev{{1, c.model.rev()}}}
}

// affected returns which reads need a file. Damage to the file can affect no others.
func (c *flipCase) affected(name string) (s flipScope) {
	switch path.Dir(name) {
	case table.Dir:
		s.newest = true
		for _, rev := range c.loads { // the log does not have their writes
			s.events = append(s.events, [2]engine.Rev{rev, rev})
		}
		return s
	case log.Dir, log.HistoryDir:
		first, _ := log.ParseSegmentName(path.Base(name))
		last := c.model.rev()
		for other := range c.img {
			if next, ok := log.ParseSegmentName(path.Base(other)); ok && next > first {
				last = min(last, next-1)
			}
		}
		for _, at := range c.past {
			if at >= first && at <= last {
				s.past = append(s.past, at)
			}
		}
		s.newest = path.Dir(name) == log.Dir
		s.events = [][2]engine.Rev{{first, last}}
		return s
	}
	return c.everything()
}

// readScope reads what the scope says.
func (c *flipCase) readScope(img image, s flipScope, orHonest func(string, error) error) error {
	ctx := context.Background()
	db, err := Open("db", Options{Now: c.clock.now, FS: imageFS{img}, ReadOnly: true, sizes: lawSizes})
	if err != nil {
		return orHonest("open", err)
	}
	defer db.Close()
	// Read single keys first, before anything is verified. One of them does not exist.
	err = db.View(ctx, func(tx engine.Tx) error {
		want := c.now
		for i := 0; i < 90 && s.newest; i += 9 {
			key := fmt.Sprintf("k%03d", i)
			e, err := tx.Get(key)
			w, ok := want[userIKey(key)]
			switch {
			case errors.Is(err, engine.ErrNotFound) && ok, err == nil && (!ok || cellOf(e) != w):
				return fmt.Errorf("Get(%q) = %q, %v, want %q, %t", key, e.Value, err, w.value, ok)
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
		want := c.now
		if at != engine.Newest {
			want = c.model.past(at)
		}
		got, rev, err := dump(db, at)
		if err == nil && at == engine.Newest && rev != c.model.rev() {
			return fmt.Errorf("the newest revision is %d, want %d", rev, c.model.rev())
		}
		if err == nil {
			if d := differ(got, want); d != "" {
				return fmt.Errorf("revision %d: %s", at, d)
			}
		} else if err := orHonest(fmt.Sprintf("revision %d", at), err); err != nil {
			return err
		}
	}
	for _, span := range s.events {
		all := make([]string, len(c.events))
		err := db.eachWrite(ctx, span[0], span[1], func(r *log.Record, v *table.Version) error {
			all[r.Rev] += eventText(r, v)
			return nil
		})
		if err != nil {
			if err := orHonest("events", err); err != nil {
				return err
			}
		} else if !slices.Equal(all[span[0]:span[1]+1], c.events[span[0]:span[1]+1]) {
			return fmt.Errorf("events from %d to %d differ", span[0], span[1])
		}
	}
	return nil
}

// orHonest returns nil for an error with the file and the reason of the damage. It returns all
// other errors.
func orHonest(what string, err error) error {
	if err == nil || honest(err) {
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
	c := newFlipCase(t)
	if err := c.check(c.img); err != nil {
		t.Fatalf("before any flip: %v", err)
	}
	otherBoot := maps.Clone(c.img)
	otherBoot[log.MarkFile] = asOtherBoot(t, c.img[log.MarkFile])
	files := slices.DeleteFunc(c.img.files(), func(name string) bool { return len(c.img[name]) == 0 })
	search.Rounds(t, 1000, func(t *testing.T, r *rand.Rand) {
		name := files[r.IntN(len(files))]
		bit := r.IntN(8 * len(c.img[name]))
		img, scope := c.img, c.affected(name)
		if r.IntN(2) == 0 {
			img = otherBoot // after a restart of the machine, reading the log takes another path
		}
		if r.IntN(16) == 0 {
			scope = c.everything()
		}
		before := allocated()
		err := guarded(func() error { return c.readScope(img.flipped(name, bit), scope, orHonest) })
		if took := allocated() - before; took > maxFlipMemory {
			t.Errorf("%s, bit %d of byte %d flipped: %d bytes allocated", name, bit%8, bit/8, took)
		}
		if err != nil {
			t.Errorf("%s, bit %d of byte %d flipped: %v", name, bit%8, bit/8, err)
		}
	})
}

// If a bit of any file is wrong, a write returns an error, or it leaves a database that reads
// exactly as it should. That includes the folds and merges after the write.
func TestLawFlippedBitWrite(t *testing.T) {
	c := newFlipCase(t)
	dir := filepath.Join(lawDir(t), "db")
	var names []string
	for name, b := range c.img {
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
		bit := r.IntN(8 * len(c.img[name]))
		c.img.flipped(name, bit).write(t, dir)
		if err := guarded(func() error { return c.writes(t, dir, r) }); err != nil {
			t.Fatalf("%s, bit %d of byte %d flipped: %v", name, bit%8, bit/8, err)
		}
	})
}

func (c *flipCase) writes(t *testing.T, dir string, r *rand.Rand) error {
	o := Options{MustExist: true, Now: c.clock.now, Author: "w", sizes: lawSizes}
	o.sizes.keep = 1 << 20
	db, err := Open(dir, o)
	if err != nil {
		return orHonest("open", err)
	}
	defer db.Close()
	want := c.model.newest().at(c.clock.ms)
	for i := range 3 {
		writes := map[string]*cell{userIKey(fmt.Sprintf("k%03d", r.IntN(100))): {value: "w"}}
		rev, err := updateAll(db, writes)
		if err != nil {
			if errors.Is(err, engine.ErrUnknownOutcome) {
				return err
			}
			return orHonest("update", err)
		}
		if rev != c.model.rev()+engine.Rev(i)+1 {
			return fmt.Errorf("update made revision %d, the newest was %d", rev, c.model.rev()+engine.Rev(i))
		}
		maps.DeleteFunc(want, func(ikey string, _ cell) bool { return writes[ikey] != nil })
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
	got, _, err := dump(db, engine.Newest)
	if err != nil {
		return orHonest("read after the write", err)
	}
	if d := differ(got, want); d != "" {
		return fmt.Errorf("after the write: %s", d)
	}
	return nil
}
