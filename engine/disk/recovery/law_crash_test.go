package recovery_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/local"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// A crashCase is a database with a small log. It has the files after each revision.
type crashCase struct {
	img    fixture.Image
	model  *fixture.Model
	marks  [][]byte // MARK after each revision
	firsts []engine.Rev
	ends   []log.Position // where each revision ends
	boot   bool           // the machine has restarted since MARK was written
	dir    string
	tag    string
}

// newCrashCase creates a database whose log has a few segments. None of them is flushed.
func newCrashCase(t *testing.T) *crashCase {
	t.Helper()
	dir := filepath.Join(fixture.Dir(t), "a.kv")
	clock := fixture.NewClock()
	s := fixture.SmallSizes
	s.Segment, s.Flush = 256, 1<<30
	db := localtest.Open(t, dir, localtest.WithSizes(local.Options{Now: clock.Now, Author: "w"}, s))
	defer db.Close()
	c := &crashCase{model: fixture.NewModel(), dir: dir}
	for i := range 7 {
		writes := map[string]*fixture.Cell{fixture.UserKey("k"): {Value: strings.Repeat("v", 11*i)}}
		switch i {
		case 2:
			writes["fam\x00x"] = &fixture.Cell{Value: "kv\x01", Expires: clock.Ms + 1_000_000}
		case 4:
			writes["fam\x00x"] = nil
			writes[fixture.UserKey("big")] = &fixture.Cell{Value: strings.Repeat("b", 300)} // larger than a segment
		case 5:
			writes[fixture.UserKey("empty")] = &fixture.Cell{}
		}
		clock.Ms += 10
		fixture.MustUpdate(t, db, writes)
		c.model.Made(writes, clock.Now())
		if i == 0 {
			first, reason := log.DecodeMark(fixture.ReadImage(t, dir)[log.MarkFile])
			if reason != "" {
				t.Fatalf("MARK: %s", reason)
			}
			zero := log.Mark{Copy: first.Copy, Boot: first.Boot, Pos: log.Position{Segment: 1}, Generation: 1}
			raw := zero.Encode()
			c.marks = append(c.marks, raw[:])
		}
		c.marks = append(c.marks, fixture.ReadImage(t, dir)[log.MarkFile])
	}
	c.img = fixture.ReadImage(t, dir)
	c.firsts, _, _ = log.ListSegments(vfs.OS, filepath.Join(dir, log.Dir))
	if len(c.firsts) < 3 {
		t.Fatalf("the log has %d segments, want 3 or more", len(c.firsts))
	}
	c.ends = []log.Position{{Segment: 1}}
	_, err := log.Scan(log.SegmentsIn(vfs.OS, filepath.Join(dir, log.Dir)), c.firsts, log.Position{}, nil, func(r *log.Record, at log.Position) error {
		at.Offset += log.FrameSize(r.Size)
		c.ends = append(c.ends, at)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// wholeAt returns the last complete revision if the segment first is truncated at offset, and the
// number of bytes after it.
func (c *crashCase) wholeAt(first engine.Rev, offset int64) (whole engine.Rev, left int64) {
	whole, left = first-1, offset
	for rev, end := range c.ends {
		if rev > 0 && end.Segment == first && end.Offset <= offset {
			whole, left = engine.Rev(rev), offset-end.Offset
		}
	}
	return whole, left
}

// cut returns the image with the segment first truncated at offset and followed by other bytes.
// Later segments are missing.
func (c *crashCase) cut(first engine.Rev, offset int64, then []byte) fixture.Image {
	img := maps.Clone(c.img)
	for _, f := range c.firsts {
		name := log.Dir + "/" + log.SegmentName(f)
		switch {
		case f == first:
			img[name] = append(bytes.Clone(img[name][:offset]), then...)
		case f > first:
			delete(img, name)
		}
	}
	return img
}

func (c *crashCase) mark(t *testing.T, rev engine.Rev) []byte {
	if c.boot {
		return fixture.AsOtherBoot(t, c.marks[rev])
	}
	return c.marks[rev]
}

// draw chooses a segment, the offset where it is truncated, and the bytes that follow.
func (c *crashCase) draw(r *rand.Rand) (first engine.Rev, offset int64, then []byte) {
	first = c.firsts[r.IntN(len(c.firsts))]
	offset = r.Int64N(int64(len(c.img[log.Dir+"/"+log.SegmentName(first)])) + 1)
	switch r.IntN(4) {
	case 0:
		then = make([]byte, []int{1, 7, 4096}[r.IntN(3)])
	case 1, 2:
		then = make([]byte, 1+r.IntN(200))
		for i := range then {
			then[i] = byte(r.Uint32())
		}
	}
	if c.completes(first, offset, then) {
		then = nil
	}
	c.boot = r.IntN(2) == 0
	c.tag = fmt.Sprintf("segment %d cut at %d, then %d bytes, other boot %t", first, offset, len(then), c.boot)
	return first, offset, then
}

// completes reports whether the bytes after the cut happen to complete the record that was cut.
func (c *crashCase) completes(first engine.Rev, offset int64, then []byte) bool {
	cut := c.img[log.Dir+"/"+log.SegmentName(first)][offset:]
	whole, _ := c.wholeAt(first, offset)
	for n := 1; n <= min(len(then), len(cut)) && then[n-1] == cut[n-1]; n++ {
		if more, _ := c.wholeAt(first, offset+int64(n)); more > whole {
			return true
		}
	}
	return false
}

// If the log is truncated at any byte, the database opens without a repair as the state of the last
// complete transaction that readers see. The remaining bytes are kept in quarantine/ unless they
// are all zeros, and the database can be written.
func TestLawTornTail(t *testing.T) {
	c := newCrashCase(t)
	search.Rounds(t, 200, func(t *testing.T, r *rand.Rand) {
		first, offset, then := c.draw(r)
		whole, left := c.wholeAt(first, offset)
		img := c.cut(first, offset, then)
		torn := img[log.Dir+"/"+log.SegmentName(first)][offset-left:]
		acked := whole
		if r.IntN(2) == 0 && whole+1 > first {
			acked-- // the writer was killed before it acknowledged this revision
		}
		if m, _ := log.DecodeMark(c.marks[acked]); m.Pos.Segment > first {
			// If a record fills its segment, it is acknowledged after the next segment was created.
			if len(then) > 0 {
				acked--
			} else {
				img[log.Dir+"/"+log.SegmentName(m.Pos.Segment)] = nil
			}
		}
		if acked < whole && !c.boot { // no reader sees the last record, so the next writer removes it
			m, _ := log.DecodeMark(c.marks[acked])
			torn, whole = img[log.Dir+"/"+log.SegmentName(m.Pos.Segment)][m.Pos.Offset:], acked
		}
		img[log.MarkFile] = c.mark(t, acked)
		img.Write(t, c.dir)
		c.recovers(t, img, whole, acked, torn)
	})
}

func (c *crashCase) recovers(t *testing.T, img fixture.Image, whole, acked engine.Rev, torn []byte) {
	t.Helper()
	var notices []string
	o := localtest.WithSizes(local.Options{MustExist: true, Now: fixture.NewClock().Now, Notice: func(s string) { notices = append(notices, s) }}, fixture.SmallSizes)
	db := localtest.Open(t, c.dir, o)
	defer db.Close()
	want := whole
	if !c.boot {
		want = acked // a reader only sees acknowledged revisions
	}
	got, rev, err := fixture.Dump(db, engine.Newest)
	if d := fixture.Differ(got, c.model.Past(want)); err != nil || rev != want || d != "" {
		t.Fatalf("%s: read revision %d, %v, %s, want revision %d", c.tag, rev, err, d, want)
	}
	if d := img.Changed(fixture.ReadImage(t, c.dir)); d != "" {
		t.Fatalf("%s: reading wrote: %s", c.tag, d)
	}
	next := map[string]*fixture.Cell{fixture.UserKey("next"): {Value: "n"}}
	made, err := fixture.UpdateAll(db, next)
	if err != nil || made != whole+1 {
		t.Fatalf("%s: Update = %v, %v, want revision %d", c.tag, made, err, whole+1)
	}
	if told := len(notices) > 0; told != (len(torn) > 0) {
		t.Fatalf("%s: told %q, want %t", c.tag, notices, len(torn) > 0)
	} else if want := cutPattern(whole, torn); told && !want.MatchString(notices[0]) {
		t.Fatalf("%s: told %q, want %q", c.tag, notices, want)
	}
	var wantKept [][]byte
	if !isAllZeros(torn) {
		wantKept = [][]byte{torn}
	}
	if kept := fixture.ReadImage(t, c.dir).Quarantined(); !slices.EqualFunc(kept, wantKept, bytes.Equal) {
		t.Fatalf("%s: quarantine holds %q, want %q", c.tag, kept, wantKept)
	}
	notices = nil
	again := localtest.Open(t, c.dir, o)
	defer again.Close()
	after := maps.Clone(c.model.Past(whole))
	after[fixture.UserKey("next")] = fixture.Cell{Value: "n"}
	got, rev, err = fixture.Dump(again, engine.Newest)
	if d := fixture.Differ(got, after); err != nil || rev != whole+1 || d != "" {
		t.Fatalf("%s: after a write: revision %d, %v, %s", c.tag, rev, err, d)
	}
	if _, err := fixture.UpdateAll(again, next); err != nil || len(notices) > 0 {
		t.Fatalf("%s: the second open: %v, told %q, want nothing", c.tag, err, notices)
	}
}

func isAllZeros(data []byte) bool { return len(bytes.Trim(data, "\x00")) == 0 }

// cutPattern returns what the notice must say about a torn tail after revision whole. The tail has
// at most one complete record.
func cutPattern(whole engine.Rev, torn []byte) *regexp.Regexp {
	if isAllZeros(torn) {
		return regexp.MustCompile(fmt.Sprintf("cut %d zero bytes after revision %d$", len(torn), whole))
	}
	pattern := fmt.Sprintf("cut %d bytes", len(torn))
	switch first := log.Salvage(torn)[0]; {
	case first.Bad != "":
	case first.End == int64(len(torn)):
		pattern = "cut off 1 transaction "
	default:
		pattern += "|cut off 2 transactions " // That depends on whether the second header can be read.
	}
	return regexp.MustCompile(pattern)
}

// If an acknowledged transaction is lost, reads and writes return an error with the file, the
// offset and the revision, and no file changes.
func TestLawLostAcknowledged(t *testing.T) {
	c := newCrashCase(t)
	search.Rounds(t, 300, func(t *testing.T, r *rand.Rand) {
		first, offset, then := c.draw(r)
		c.reportsLoss(t, first, offset, then)
	})
}

// reportsLoss cuts the log although all of it was acknowledged, and checks the errors.
func (c *crashCase) reportsLoss(t *testing.T, first engine.Rev, offset int64, then []byte) {
	t.Helper()
	whole, left := c.wholeAt(first, offset)
	if whole == c.model.Rev() {
		return
	}
	img := c.cut(first, offset, then)
	img[log.MarkFile] = c.mark(t, c.model.Rev())
	img.Write(t, c.dir)
	db := localtest.Open(t, c.dir, localtest.WithSizes(local.Options{MustExist: true, Now: fixture.NewClock().Now}, fixture.SmallSizes))
	defer db.Close()
	_, err := fixture.UpdateAll(db, map[string]*fixture.Cell{fixture.UserKey("next"): {Value: "n"}})
	var bad *engine.CorruptError
	if !errors.As(err, &bad) || errors.Is(err, engine.ErrUnknownOutcome) {
		t.Fatalf("%s: Update = %v, want damaged", c.tag, err)
	}
	name := log.Dir + "/" + log.SegmentName(first)
	if bad.File != name || bad.Offset != offset-left || bad.Rev != whole+1 {
		t.Fatalf("%s: %v, want %s, byte %d, revision %d", c.tag, err, name, offset-left, whole+1)
	}
	if got, rev, err := fixture.Dump(db, engine.Newest); !errors.Is(err, engine.ErrDamaged) {
		t.Fatalf("%s: read revision %d with %d keys, %v, want damaged", c.tag, rev, len(got), err)
	}
	if d := img.Changed(fixture.ReadImage(t, c.dir)); d != "" {
		t.Fatalf("%s: %s", c.tag, d)
	}
}

// The last record lacks its last byte. If it was never acknowledged, the next writer moves it to
// quarantine/. If it was, the database is damaged, and nothing is cut.
func TestLastByteMissing(t *testing.T) {
	c := newCrashCase(t)
	first := c.firsts[len(c.firsts)-1]
	if len(c.img[log.Dir+"/"+log.SegmentName(first)]) == 0 {
		first = c.firsts[len(c.firsts)-2]
	}
	segment := log.Dir + "/" + log.SegmentName(first)
	offset := int64(len(c.img[segment]) - 1)
	whole, left := c.wholeAt(first, offset)
	img := c.cut(first, offset, nil)

	c.tag = "acknowledged"
	c.reportsLoss(t, first, offset, nil)
	c.tag, c.boot = "acknowledged before a restart", true
	c.reportsLoss(t, first, offset, nil)
	c.boot = false

	c.tag = "not acknowledged"
	img[log.MarkFile] = c.mark(t, whole)
	img.Write(t, c.dir)
	c.recovers(t, img, whole, whole, img[segment][offset-left:])
}

// A segment that is missing in the middle, or has the content of another one, is never ignored.
func TestLawMissingSegment(t *testing.T) {
	c := newCrashCase(t)
	for i, first := range c.firsts[:len(c.firsts)-1] {
		for _, boot := range []bool{false, true} {
			c.boot = boot
			img := maps.Clone(c.img)
			img[log.MarkFile] = c.mark(t, c.model.Rev())
			delete(img, log.Dir+"/"+log.SegmentName(first))
			c.tag = fmt.Sprintf("without segment %d, other boot %t", first, boot)
			c.refuses(t, img)
			img[log.Dir+"/"+log.SegmentName(first)] = c.img[log.Dir+"/"+log.SegmentName(c.firsts[(i+1)%len(c.firsts)])]
			c.tag = fmt.Sprintf("segment %d replaced, other boot %t", first, boot)
			c.refuses(t, img)
		}
	}
}

func (c *crashCase) refuses(t *testing.T, img fixture.Image) {
	t.Helper()
	img.Write(t, c.dir)
	db := localtest.Open(t, c.dir, localtest.WithSizes(local.Options{MustExist: true, Now: fixture.NewClock().Now}, fixture.SmallSizes))
	defer db.Close()
	if _, _, err := fixture.Dump(db, engine.Newest); !fixture.IsHonest(err) {
		t.Errorf("%s: read: %v, want damaged", c.tag, err)
	}
	// A process has read everything before the last segment since the machine has started. A writer
	// need not read it again, so it may succeed.
	_, err := fixture.UpdateAll(db, map[string]*fixture.Cell{fixture.UserKey("next"): {Value: "n"}})
	if err == nil && !c.boot {
		return
	}
	if !fixture.IsHonest(err) {
		t.Errorf("%s: Update = %v, want damaged", c.tag, err)
	}
	if d := img.Changed(fixture.ReadImage(t, c.dir)); d != "" {
		t.Errorf("%s: %s", c.tag, d)
	}
}
