package local

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/table/tabletest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
	"kvsh/scripts/search"
)

// A damage is an image that was changed: a disk has lost blocks, written them to a wrong place or
// returned old ones, or somebody has confused files.
type damage struct {
	what string
	file string // the damaged file
	img  fixture.Image
}

// damageOf returns the image with another content of one file. If content is nil, the file is
// missing.
func damageOf(img fixture.Image, what, file string, content []byte) damage {
	changed := maps.Clone(img)
	if content == nil {
		delete(changed, file)
	} else {
		changed[file] = content
	}
	return damage{what, file, changed}
}

// blockDamages damages every block of every file in several ways. The block becomes zeros, or its
// content in an earlier version of the file, or another block of the same or another file, or two
// blocks are exchanged.
func blockDamages(c *fixture.Sample, size int) (all []damage) {
	names := c.Img.Files()
	for n, name := range names {
		file := c.Img[name]
		block := func(i int) (from, to int) { return i * size, min((i+1)*size, len(file)) }
		put := func(what string, i int, content []byte) {
			from, to := block(i)
			b := bytes.Clone(file)
			clear(b[from:to])
			copy(b[from:to], content)
			if !bytes.Equal(b, file) {
				all = append(all, damageOf(c.Img, fmt.Sprintf("block %d of %d bytes of %s %s", i, size, name, what), name, b))
			}
		}
		blocks := (len(file) + size - 1) / size
		for i := range blocks {
			put("zeroed", i, nil)
			for age, older := range c.Older {
				old, ok := older[name]
				if from, to := block(i); ok && from < len(old) && name != log.MarkFile {
					put(fmt.Sprint("as it was at stage ", age), i, old[from:min(to, len(old))])
				}
			}
			other := c.Img[names[(n+1+i)%len(names)]]
			put("of another file", i, other[:min(size, len(other))])
			for _, j := range []int{i + 1, blocks - 1 - i, 0} {
				if j == i || j >= blocks {
					continue
				}
				from, to := block(j)
				put(fmt.Sprint("as block ", j), i, file[from:to])
				if j < i || to-from < size {
					continue
				}
				at, _ := block(i)
				b := bytes.Clone(file)
				copy(b[at:], file[from:to])
				copy(b[from:], file[at:at+size])
				if !bytes.Equal(b, file) {
					all = append(all, damageOf(c.Img, fmt.Sprintf("blocks %d and %d of %d bytes of %s swapped", i, j, size, name), name, b))
				}
			}
		}
	}
	return all
}

// fileDamages returns images in which one file is missing, is an earlier version, has another name,
// is exchanged with another file, or is of another database.
func fileDamages(c *fixture.Sample, foreign fixture.Image) (all []damage) {
	names := c.Img.Files()
	for _, name := range names {
		all = append(all, damageOf(c.Img, name+" missing", name, nil))
		for age, older := range c.Older {
			if old, ok := older[name]; ok && !bytes.Equal(old, c.Img[name]) && name != log.MarkFile {
				all = append(all, damageOf(c.Img, fmt.Sprint(name, " as it was at stage ", age), name, old))
			}
		}
		if b, ok := foreign[name]; ok {
			all = append(all, damageOf(c.Img, name+" of another database", name, b))
		}
		if path.Dir(name) == "." {
			continue
		}
		if path.Dir(name) == log.Dir { // the log library creates such files when it truncates a log, and acts on them
			for _, suffix := range []string{".START", ".END", ".TEMP"} {
				all = append(all, damageOf(c.Img, name+" also with "+suffix, name+suffix, c.Img[name]))
			}
		}
		for _, to := range otherNames(name) {
			if _, taken := c.Img[to]; taken {
				continue
			}
			all = append(all, damageOf(c.Img, name+" also as "+to, to, c.Img[name]))
			moved := damageOf(c.Img, name+" moved to "+to, to, c.Img[name])
			delete(moved.img, name)
			if path.Base(to) == path.Base(name) && path.Dir(to) == log.Dir {
				moved.file = "" // this is a flushed segment that the next flush will move
			}
			all = append(all, moved)
		}
		for _, with := range names {
			if with > name && path.Ext(with) == path.Ext(name) && path.Dir(with) != "." {
				d := damageOf(c.Img, name+" and "+with+" swapped", name, c.Img[with])
				d.img[with] = c.Img[name]
				all = append(all, d)
			}
		}
	}
	for name, b := range foreign {
		if path.Ext(name) != table.Suffix {
			continue
		}
		for _, own := range names {
			if path.Ext(own) == table.Suffix {
				all = append(all, damageOf(c.Img, own+" is a table of another database", own, b))
			}
		}
	}
	return all
}

// otherNames returns names of other files of the same kind.
func otherNames(name string) (names []string) {
	dir, base := path.Split(name)
	if path.Ext(name) == table.Suffix {
		return []string{dir + "0123456789abcdef" + table.Suffix}
	}
	first, _ := log.ParseSegmentName(base)
	for _, other := range []engine.Rev{first - 1, first + 1, first + 100000} {
		if other > 0 {
			names = append(names, dir+log.SegmentName(other))
		}
	}
	other := log.HistoryDir
	if path.Clean(dir) == log.HistoryDir {
		other = log.Dir
	}
	return append(names, other+"/"+base)
}

// hasNamed reports whether a check has reported a file.
func hasNamed(r *repair.Report, file string) bool {
	for _, f := range r.Faults {
		if f.File == file || f.File == path.Dir(file) {
			return true
		}
	}
	return slices.Contains(r.DamagedParity, file) ||
		slices.ContainsFunc(r.Remarks, func(s string) bool { return strings.HasPrefix(s, file+":") })
}

// judgeDamage reads a damaged image. The result must be right, or an error with the file and the reason.
// If reading returns an error, a check must report the file, too.
func judgeDamage(c *fixture.Sample, d *damage) error {
	refused, err := tryReads(c, d.img)
	if err != nil {
		return err
	}
	report, err := repair.Check(context.Background(), fixture.ImageFS{Img: d.img}, "db", false)
	switch {
	case err != nil:
		if !errors.Is(err, engine.ErrNoDatabase) && !fixture.IsHonest(err) {
			return fmt.Errorf("check: %w", err)
		}
	case refused != nil && report.Verdict == repair.VerdictClean:
		return fmt.Errorf("reading is refused with %w, but check says %s", refused, report.Verdict)
	case refused != nil && d.file == log.MarkFile:
		return fmt.Errorf("reading is refused for MARK alone: %w", refused)
	case refused == nil && report.Verdict == repair.VerdictClean && d.file != log.MarkFile && d.file != "" && !hasNamed(&report, d.file):
		return fmt.Errorf("check says %s and does not name %s", report.Verdict, d.file)
	}
	return nil
}

// A block that is lost, old or in the wrong place is never read as data and hides no key. The same
// holds for a file that is missing, old, renamed, exchanged, or of another database. A check
// reports it. A write returns an error, or leaves a database that reads as it should.
func TestLawBlocks(t *testing.T) {
	c, foreign := fixture.NewSample(t), fixture.NewSample(t)
	all := slices.Concat(blockDamages(c, 512), blockDamages(c, 4096), fileDamages(c, foreign.Img))
	otherBoot := fixture.AsOtherBoot(t, c.Img[log.MarkFile])
	dir := filepath.Join(fixture.Dir(t), "db")
	search.Rounds(t, 100, func(t *testing.T, r *rand.Rand) {
		d := all[r.IntN(len(all))]
		if d.file != log.MarkFile && r.IntN(2) == 0 {
			d.img = maps.Clone(d.img)
			d.img[log.MarkFile] = otherBoot
			d.what += ", MARK of another boot"
		}
		if err := fixture.Guarded(func() error { return judgeDamage(c, &d) }); err != nil {
			t.Errorf("%s: %v", d.what, err)
		}
		if r.IntN(4) == 0 {
			d.img.Write(t, dir)
			if err := fixture.Guarded(func() error { return checkWrites(t, c, dir, r) }); err != nil {
				t.Errorf("%s: %v", d.what, err)
			}
		}
	})
}

// A table that has correct checksums, but is not the one that was written, is not read. MANIFEST
// and the log have the digest of the right one.
func TestLawForgedTable(t *testing.T) {
	c := fixture.NewSample(t)
	for _, name := range c.Img.Files() {
		if path.Ext(name) != table.Suffix {
			continue
		}
		b := bytes.Clone(c.Img[name])
		b[tabletest.Parts(b)[1].Off]++ // the first byte of a value
		tabletest.Forge(b)
		d := damageOf(c.Img, name+" forged", name, b)
		refused, err := tryReads(c, d.img)
		if err != nil || refused == nil {
			t.Errorf("%s: read: %v, refused with %v, want damaged", d.what, err, refused)
		}
		if err := judgeDamage(c, &d); err != nil {
			t.Errorf("%s: %v", d.what, err)
		}
	}
}

// If MARK is replaced with an older one, readers see a complete earlier state. The next writer
// finds the later records. If there is only one, nothing says that it was acknowledged.
func TestLawStaleMark(t *testing.T) {
	r := lawRand(t)
	c := fixture.NewSample(t)
	dir := filepath.Join(fixture.Dir(t), "db")
	tried := 0
	for stage, older := range c.Older {
		d := damageOf(c.Img, "", log.MarkFile, older[log.MarkFile])
		m, reason := log.DecodeMark(older[log.MarkFile])
		if reason != "" {
			t.Fatal(reason)
		}
		db, err := Open("db", Options{Now: c.Clock.Now, FS: fixture.ImageFS{Img: d.img}, ReadOnly: true, sizes: lawSizes})
		if err != nil {
			t.Fatal(err)
		}
		got, rev, err := fixture.Dump(db, engine.Newest)
		db.Close()
		if err != nil {
			if !fixture.IsHonest(err) {
				t.Errorf("MARK of stage %d: read: %v", stage, err)
			}
		} else if e := fixture.Differ(got, c.Model.States[rev].At(c.Clock.Ms)); rev < m.Pos.Rev || e != "" {
			t.Errorf("MARK of stage %d, revision %d: read revision %d: %s", stage, m.Pos.Rev, rev, e)
		}
		d.img.Write(t, dir)
		if err := checkWrites(t, c, dir, r); err != nil && m.Pos.Rev+1 != c.Model.Rev() {
			t.Errorf("MARK of stage %d: %v", stage, err)
		}
		tried++
	}
	if tried < 3 {
		t.Errorf("%d stages were tried, want 3 or more", tried)
	}
}
