//go:build crash

package local

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
	"kvsh/engine/vfs/crashfs"
)

// A crashSight is the result of opening a database after a crash.
type crashSight struct {
	none   bool       // there is no database
	hurt   bool       // a reader returned ErrDamaged
	reader engine.Rev // the revision that a reader sees
	writer engine.Rev // the revision that a writer continues after
}

// keeps returns an error if the result breaks a promise.
func (s crashSight) keeps(p crashPromise) error {
	switch {
	case s.none && p.born:
		return broken("there is no database")
	case s.none:
		return nil
	case s.hurt && !p.hurt:
		return broken("it is damaged")
	case s.hurt:
		s.reader = p.least
	}
	switch {
	case s.reader < p.least || s.reader > p.most:
		return broken("a reader sees revision %d, want %d to %d", s.reader, p.least, p.most)
	case s.writer < p.least || s.writer > p.most || (!s.hurt && s.writer != s.reader):
		return broken("a writer finds revision %d, want %d to %d, and the revision %d that a reader saw", s.writer, p.least, p.most, s.reader)
	}
	return nil
}

// A crashLook opens the database on a disk after a crash: first a reader, then a writer that
// recovers the database and writes, then a third process.
type crashLook struct {
	dir    string // of the database, in the file system
	boot   vfs.BootID
	sizes  sizes
	model  *crashModel
	write  map[string]*fixture.Cell
	hurt   bool                                   // the database may be damaged
	before func(mem *crashfs.FS, o Options) error // called first; may be nil
	deep   bool                                   // also read all revisions, and verify every byte

	// restore repeats the restore that may have left its marker. It is nil if only a first write can have.
	restore func(mem *crashfs.FS, o Options) error
}

// A crashTrace records what a crashLook has done to the disk.
type crashTrace struct {
	ops   []crashfs.Op // all calls until the write returned
	base  *crashfs.Disk
	begun int // number of calls before the write began
	acked int // number of calls before it returned
}

// at opens the database on a disk.
func (l *crashLook) at(disk *crashfs.Disk) (s crashSight, tr crashTrace, err error) {
	mem := crashfs.Mount(disk)
	defer mem.Unmount()
	err = fixture.Guarded(func() error { s, err = l.look(mem, &tr); return err })
	h := mem.History()
	tr.base, tr.ops = h.Base, h.Ops[:tr.acked]
	return s, tr, err
}

func (l *crashLook) look(mem *crashfs.FS, tr *crashTrace) (s crashSight, err error) {
	dir := filepath.Join(mem.Path(), l.dir)
	var notices []string
	o := Options{
		Wait: -1, FS: mem, openAppender: log.OpenAppender, Author: "r", sizes: l.sizes, boot: l.boot,
		Now: func() time.Time { return time.UnixMilli(l.model.now) }, Notice: func(text string) { notices = append(notices, text) },
	}
	ro := o
	ro.ReadOnly = true
	db, err := Open(dir, ro)
	switch {
	case errors.Is(err, engine.ErrNoDatabase):
		s.none = true
	case l.hurt && fixture.IsHonest(err):
		s.hurt = true
	case err != nil:
		return s, broken("Open to read = %v", err)
	default:
		s.reader, err = l.read(db, "a reader")
		if l.hurt && errors.Is(err, engine.ErrDamaged) {
			s.hurt, err = true, nil
		}
		if err != nil {
			return s, err
		}
		if mem.Ops() > 0 {
			return s, broken("the reader wrote")
		}
		_ = db.Close()
	}
	if !s.none && !l.hurt {
		// The crash may have left no parity, but not a wrong one.
		if _, err := tryBadSectors(mem, dir, l.boot); err != nil {
			return s, broken("after the crash: %v", err)
		}
	}
	if s.none && l.restore != nil {
		if err := l.finishRestore(mem, dir, o); err != nil {
			return s, err
		}
	}
	if l.before != nil {
		if err := l.before(mem, o); err != nil {
			return s, err
		}
	}
	tr.begun = mem.Ops()
	w, err := Open(dir, o)
	if err != nil {
		return s, broken("Open to write = %v", err)
	}
	// Close only at the end of the test: a process that is killed does not close either.
	defer w.Close()
	made, err := fixture.UpdateAll(w, l.write)
	if err != nil || made < 1 {
		return s, broken("Update = %v, %v", made, err)
	}
	tr.acked, made = mem.Ops(), modelRev(w, made)
	s.writer = made - 1
	if int(s.writer) >= len(l.model.states) {
		return s, broken("the write became revision %d, %d were ever begun", made, len(l.model.states)-1)
	}
	if unprotected, err := tryBadSectors(mem, dir, l.boot); unprotected != "" || err != nil {
		return s, broken("after the write: not rebuilt: %q; error: %v", unprotected, err)
	}
	notices = nil
	again, err := Open(dir, o)
	if err != nil {
		return s, broken("Open after the write = %v", err)
	}
	defer again.Close()
	after := *l
	after.model = l.model.with(s.writer, l.write)
	rev, err := after.read(again, "the next reader")
	if err == nil && rev != made {
		err = broken("the next reader sees revision %d, committed was %d", rev, made)
	}
	if err == nil && l.deep {
		err = after.dig(mem, o, made)
	}
	if err == nil && len(notices) > 0 {
		err = broken("recovered a second time: %s", strings.Join(notices, "; "))
	}
	return s, err
}

// finishRestore checks that a write is refused if a restore has left its marker, and then repeats
// the restore.
func (l *crashLook) finishRestore(mem *crashfs.FS, dir string, o Options) error {
	if _, err := mem.Stat(filepath.Join(dir, manifest.UnfinishedFile)); err != nil {
		return nil
	}
	db, err := Open(dir, o)
	if err != nil {
		return broken("Open after an interrupted restore = %v", err)
	}
	defer db.Close()
	if _, err := fixture.UpdateAll(db, l.write); !errors.Is(err, engine.ErrRestoring) {
		return broken("Update after an interrupted restore = %v, want ErrRestoring", err)
	}
	if manifest.Exists(vfs.At(mem, dir)) {
		return broken("the refused write has created a database")
	}
	if err := l.restore(mem, o); err != nil || !manifest.Exists(vfs.At(mem, dir)) {
		return broken("the repeated restore = %v, want a database", err)
	}
	return nil
}

// read reads the newest revision completely and compares it with the model.
func (l *crashLook) read(db *DB, who string) (engine.Rev, error) {
	got, rev, err := fixture.Dump(db, engine.Newest)
	if err != nil {
		return rev, broken("%s: %w", who, err)
	}
	rev = modelRev(db, rev)
	d := l.model.fits(got, rev)
	// Several recoveries may have been killed before one of them removed the records.
	for k, newest := l.model.killed, len(l.model.states)-1; d != "" && k != nil && int(rev) >= newest; k = k.killed {
		if k.fits(got, rev) == "" {
			l.model, d = k, ""
		}
	}
	if d != "" {
		return rev, broken("%s at revision %d: %s", who, rev, d)
	}
	return rev, nil
}

// dig verifies every byte. Then it recovers the database again, which must have the same result,
// and writes once more.
func (l *crashLook) dig(mem *crashfs.FS, o Options, rev engine.Rev) error {
	r, err := repair.Check(context.Background(), o.FS, filepath.Join(mem.Path(), l.dir), true)
	if err != nil {
		return broken("Check = %v", err)
	}
	if r.Verdict != repair.VerdictClean {
		return broken("Check says %s: %v", r.Verdict, r.Faults)
	}
	if r.Digest == repair.DigestDiffers {
		return broken("the stored digest differs from the tables")
	}
	// A recovery after another restart must have the same result.
	o.boot[1]++
	again, err := Open(filepath.Join(mem.Path(), l.dir), o)
	if err != nil {
		return broken("Open in another run of the machine = %v", err)
	}
	defer again.Close()
	if err := again.withWriteLock(context.Background(), func() error { return nil }); err != nil {
		return broken("another recovery: %v", err)
	}
	if got, err := l.read(again, "a reader after another recovery"); err != nil || got != rev {
		return broken("another recovery finds revision %d, want %d: %v", got, rev, err)
	}
	more := map[string]*fixture.Cell{fixture.UserKey("more"): {Value: "m"}}
	made, err := fixture.UpdateAll(again, more)
	if err != nil || modelRev(again, made) != rev+1 {
		return broken("the second write = %v, %v, want revision %d", made, err, rev+1)
	}
	next := *l
	next.model = l.model.with(rev, more)
	_, err = next.read(again, "a reader after the second write")
	return err
}
