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
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/repair"
	"kvsh/engine/table"
	"kvsh/engine/table/tabletest"
	"kvsh/scripts/search"
)

// A damage is an image that was changed: a disk has lost blocks, written them to a wrong place or
// returned old ones, or somebody has confused files.
type damage struct {
	what string
	file string // the damaged file
	img  image
}

// damaged returns the image with another content of one file. If content is nil, the file is
// missing.
func (img image) damaged(what, file string, content []byte) damage {
	changed := maps.Clone(img)
	if content == nil {
		delete(changed, file)
	} else {
		changed[file] = content
	}
	return damage{what, file, changed}
}

// files returns the names of the files of an image, without folders and without files that no read
// depends on.
func (img image) files() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(img)) {
		if !strings.HasSuffix(name, "/") && path.Dir(name) != manifest.QuarantineDir && name != manifest.RepairLog {
			names = append(names, name)
		}
	}
	return names
}

// blockDamages damages every block of every file in several ways. The block becomes zeros, or its
// content in an earlier version of the file, or another block of the same or another file, or two
// blocks are exchanged.
func (c *flipCase) blockDamages(size int) (all []damage) {
	names := c.img.files()
	for n, name := range names {
		file := c.img[name]
		block := func(i int) (from, to int) { return i * size, min((i+1)*size, len(file)) }
		put := func(what string, i int, content []byte) {
			from, to := block(i)
			b := bytes.Clone(file)
			clear(b[from:to])
			copy(b[from:to], content)
			if !bytes.Equal(b, file) {
				all = append(all, c.img.damaged(fmt.Sprintf("block %d of %d bytes of %s %s", i, size, name, what), name, b))
			}
		}
		blocks := (len(file) + size - 1) / size
		for i := range blocks {
			put("zeroed", i, nil)
			for age, older := range c.older {
				old, ok := older[name]
				if from, to := block(i); ok && from < len(old) && name != log.MarkFile {
					put(fmt.Sprint("as it was at stage ", age), i, old[from:min(to, len(old))])
				}
			}
			other := c.img[names[(n+1+i)%len(names)]]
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
					all = append(all, c.img.damaged(fmt.Sprintf("blocks %d and %d of %d bytes of %s swapped", i, j, size, name), name, b))
				}
			}
		}
	}
	return all
}

// fileDamages returns images in which one file is missing, is an earlier version, has another name,
// is exchanged with another file, or is of another database.
func (c *flipCase) fileDamages(foreign image) (all []damage) {
	names := c.img.files()
	for _, name := range names {
		all = append(all, c.img.damaged(name+" missing", name, nil))
		for age, older := range c.older {
			if old, ok := older[name]; ok && !bytes.Equal(old, c.img[name]) && name != log.MarkFile {
				all = append(all, c.img.damaged(fmt.Sprint(name, " as it was at stage ", age), name, old))
			}
		}
		if b, ok := foreign[name]; ok {
			all = append(all, c.img.damaged(name+" of another database", name, b))
		}
		if path.Dir(name) == "." {
			continue
		}
		if path.Dir(name) == log.Dir { // the log library creates such files when it truncates a log, and acts on them
			for _, suffix := range []string{".START", ".END", ".TEMP"} {
				all = append(all, c.img.damaged(name+" also with "+suffix, name+suffix, c.img[name]))
			}
		}
		for _, to := range otherNames(name) {
			if _, taken := c.img[to]; taken {
				continue
			}
			all = append(all, c.img.damaged(name+" also as "+to, to, c.img[name]))
			moved := c.img.damaged(name+" moved to "+to, to, c.img[name])
			delete(moved.img, name)
			if path.Base(to) == path.Base(name) && path.Dir(to) == log.Dir {
				moved.file = "" // this is a folded segment that the next fold will move
			}
			all = append(all, moved)
		}
		for _, with := range names {
			if with > name && path.Ext(with) == path.Ext(name) && path.Dir(with) != "." {
				d := c.img.damaged(name+" and "+with+" swapped", name, c.img[with])
				d.img[with] = c.img[name]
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
				all = append(all, c.img.damaged(own+" is a table of another database", own, b))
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
	return slices.ContainsFunc(r.Remarks, func(s string) bool { return strings.HasPrefix(s, file+":") })
}

// judge reads a damaged image. The result must be right, or an error with the file and the reason.
// If reading returns an error, a check must report the file, too.
func (c *flipCase) judge(d *damage) error {
	refused, err := c.reads(d.img)
	if err != nil {
		return err
	}
	report, err := repair.Check(context.Background(), imageFS{d.img}, "db", false)
	switch {
	case err != nil:
		if !errors.Is(err, engine.ErrNoDatabase) && !honest(err) {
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
	c, foreign := newFlipCase(t), newFlipCase(t)
	all := slices.Concat(c.blockDamages(512), c.blockDamages(4096), c.fileDamages(foreign.img))
	otherBoot := asOtherBoot(t, c.img[log.MarkFile])
	dir := filepath.Join(lawDir(t), "db")
	search.Rounds(t, 100, func(t *testing.T, r *rand.Rand) {
		d := all[r.IntN(len(all))]
		if d.file != log.MarkFile && r.IntN(2) == 0 {
			d.img = maps.Clone(d.img)
			d.img[log.MarkFile] = otherBoot
			d.what += ", MARK of another boot"
		}
		if err := guarded(func() error { return c.judge(&d) }); err != nil {
			t.Errorf("%s: %v", d.what, err)
		}
		if r.IntN(4) == 0 {
			d.img.write(t, dir)
			if err := guarded(func() error { return c.writes(t, dir, r) }); err != nil {
				t.Errorf("%s: %v", d.what, err)
			}
		}
	})
}

// A table that has correct checksums, but is not the one that was written, is not read. MANIFEST
// and the log have the digest of the right one.
func TestLawForgedTable(t *testing.T) {
	c := newFlipCase(t)
	for _, name := range c.img.files() {
		if path.Ext(name) != table.Suffix {
			continue
		}
		b := bytes.Clone(c.img[name])
		b[tabletest.Parts(b)[1].Off]++ // the first byte of a value
		tabletest.Forge(b)
		d := c.img.damaged(name+" forged", name, b)
		refused, err := c.reads(d.img)
		if err != nil || refused == nil {
			t.Errorf("%s: read: %v, refused with %v, want damaged", d.what, err, refused)
		}
		if err := c.judge(&d); err != nil {
			t.Errorf("%s: %v", d.what, err)
		}
	}
}

// If MARK is replaced with an older one, readers see a complete earlier state. The next writer
// finds the later records. If there is only one, nothing says that it was acknowledged.
func TestLawStaleMark(t *testing.T) {
	r := lawRand(t)
	c := newFlipCase(t)
	dir := filepath.Join(lawDir(t), "db")
	tried := 0
	for stage, older := range c.older {
		d := c.img.damaged("", log.MarkFile, older[log.MarkFile])
		m, reason := log.DecodeMark(older[log.MarkFile])
		if reason != "" {
			t.Fatal(reason)
		}
		db, err := Open("db", Options{Now: c.clock.now, FS: imageFS{d.img}, ReadOnly: true, sizes: lawSizes})
		if err != nil {
			t.Fatal(err)
		}
		got, rev, err := dump(db, engine.Newest)
		db.Close()
		if err != nil {
			if !honest(err) {
				t.Errorf("MARK of stage %d: read: %v", stage, err)
			}
		} else if e := differ(got, c.model.states[rev].at(c.clock.ms)); rev < m.Pos.Rev || e != "" {
			t.Errorf("MARK of stage %d, revision %d: read revision %d: %s", stage, m.Pos.Rev, rev, e)
		}
		d.img.write(t, dir)
		if err := c.writes(t, dir, r); err != nil && m.Pos.Rev+1 != c.model.rev() {
			t.Errorf("MARK of stage %d: %v", stage, err)
		}
		tried++
	}
	if tried < 3 {
		t.Errorf("%d stages were tried, want 3 or more", tried)
	}
}
