package repair

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"runtime"
	"sync"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/progress"
	"kvsh/engine/vfs"
)

// The tables are checked in two steps. pinTables opens the tables that MANIFEST lists before the
// log is read, because a concurrent merge may delete their files at any time. checkTables runs
// after the log has been read, and verifies these tables together with the tables of large imports
// that only the log names.
//
// A table holds versions (single writes of keys), and a key may have several. A fault counts keys,
// so if the keys themselves are unreadable, the number of versions serves as an upper bound.

// pinTables opens the tables of MANIFEST, so that they stay readable if a merge removes them, and
// lists them in c.current. If a table is missing and MANIFEST has changed since it was read,
// pinTables returns errCheckAgain. Any other missing or damaged table is a fault.
func (c *checker) pinTables() error {
	if c.man == nil {
		return nil
	}

	for _, line := range c.man.Tables {
		c.isReferenced[table.FileName(line.Ref.ID)] = true
		t, err := c.cache.Open(line.Ref, line.As)
		if err == nil {
			c.pinned = append(c.pinned, t)
			c.current = append(c.current, line)
			continue
		}

		if errors.Is(err, fs.ErrNotExist) {
			if c.manifestReplaced() {
				return errCheckAgain
			}
			err = &engine.CorruptError{File: table.FileName(line.Ref.ID), Reason: "missing"}
		}
		damage, isDamage := errors.AsType[*engine.CorruptError](err)
		if !isDamage {
			return err
		}
		c.addUnopenableTable(&line, damage)
	}
	return nil
}

// addUnopenableTable reports that all keys of a table are affected.
func (c *checker) addUnopenableTable(line *manifest.TableLine, damage *engine.CorruptError) {
	// MANIFEST counts versions, not keys. That is the same number unless a key has several
	// versions, which takes at least two versions from different revisions.
	versions := line.Ref.Entries
	mayRepeatKeys := versions > 1 && line.MinRev != line.MaxRev

	c.addFault(Fault{
		File: damage.File, Offset: damage.Offset, Rev: damage.Rev, Reason: damage.Reason,
		Acknowledged: AcknowledgedYes,
		Affected:     versions,
		AtMost:       mayRepeatKeys,
		KeysFrom:     string(table.UserKey([]byte(line.First))),
		KeysTo:       string(table.UserKey([]byte(line.Last))),
	})
	c.addKeys(versions, !mayRepeatKeys)
}

// checkTables checks every table in c.current.
func (c *checker) checkTables() error {
	var all []*table.Table
	for i := range c.current {
		line := &c.current[i]
		t, err := c.cache.Open(line.Ref, line.As)
		if errors.Is(err, fs.ErrNotExist) {
			reason := "missing, though the log makes it part of the database"
			err = &engine.CorruptError{File: table.FileName(line.Ref.ID), Rev: line.As.Rev, Reason: reason}
		}
		if err := c.addIfDamage(err, AcknowledgedYes); err != nil {
			return err
		}
		if t == nil {
			continue
		}
		defer t.Release()
		all = append(all, t)

		// c.current begins with the pinned tables, whose lines come from MANIFEST. The check has
		// made up the other lines from records of the log, so a difference in them means nothing.
		reason := line.Differs(&t.Info, c.man)
		isInManifest := i < len(c.pinned)
		if isInManifest && reason != "" {
			c.addFault(Fault{File: manifest.File, Reason: t.Name + ": " + reason, Acknowledged: AcknowledgedYes})
		}
	}

	c.verify(all)
	return c.ctx.Err()
}

// verify reads every byte of the tables, several tables at a time.
func (c *checker) verify(tables []*table.Table) {
	total := int64(0)
	for _, t := range tables {
		total += t.Info.Size
	}
	ctx := progress.Begin(c.ctx, progress.Progress{Doing: "verify", Total: total, Bytes: true})

	work := make(chan *table.Table)
	var wg sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), max(len(tables), 1)) {
		wg.Go(func() {
			for t := range work {
				stopReadAhead := readAhead(c.dir, filepath.FromSlash(t.Name), t.Info.Size)
				c.verifyTable(ctx, t)
				stopReadAhead()

				keys := t.UserKeys(ctx)
				c.mu.Lock()
				c.Files++
				c.Tables++
				c.Bytes += t.Info.Size
				c.Entries += int64(t.Info.Entries)
				c.addKeys(keys, true)
				c.mu.Unlock()
			}
		})
	}

	for _, t := range tables {
		work <- t
	}
	close(work)
	wg.Wait()
}

// verifyTable reads every byte of a table, and reports its faults.
func (c *checker) verifyTable(ctx context.Context, t *table.Table) {
	// previousRange has the first and the last key of the previous damaged part. It uses internal
	// keys, which include the column family, because two families can have keys of the same name.
	var previousRange [2]string
	isIntact := true
	t.Verify(ctx, func(err error, part *table.Part) {
		if c.ctx.Err() != nil {
			return
		}
		isIntact = false
		f := tableFault(t, err, part)
		if part != nil {
			keyRange := [2]string{string(part.Lo), string(part.Hi)}
			f.RepeatsKeys = keyRange == previousRange
			previousRange = keyRange
		}
		c.addFault(f)
	})

	if isIntact && errors.Is(t.VerifyParity(ctx), engine.ErrDamaged) {
		c.addDamagedParity(t.Name)
	}
}

func (c *checker) addDamagedParity(file string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.DamagedParity = append(c.DamagedParity, file)
}

// tableFault describes an error that Table.Verify found. part is the damaged part, or nil.
func tableFault(t *table.Table, err error, part *table.Part) Fault {
	bad, ok := errors.AsType[*engine.CorruptError](err)
	if !ok {
		bad = &engine.CorruptError{File: t.Name, Reason: err.Error()}
	}
	f := Fault{File: bad.File, Offset: bad.Offset, Reason: bad.Reason, Acknowledged: AcknowledgedYes}

	if part != nil {
		from := part.Lo
		if from == nil {
			from = t.Info.First
		}
		f.KeysFrom, f.KeysTo = string(table.UserKey(from)), string(table.UserKey(part.Hi))
		if part.KeysErr == nil {
			f.nameKeys(&part.Keys)
		} else {
			f.Affected, f.AtMost = estimateKeys(&t.Info, part)
		}
	}
	return f
}

// estimateKeys returns the number of keys in a part of a table whose keys cannot be read, or 0 if
// that is unknown. The index counts only the versions in a part, so the result is an upper bound in
// general. It is exact if every key of the table has one version, or if the part is the whole
// table.
func estimateKeys(info *table.Info, part *table.Part) (keys int64, isUpperBound bool) {
	versions := max(part.Entries, 0) // Entries is negative if the index is damaged too.
	hasRepeatedKeys := info.Keys < info.Entries
	isWholeTable := part.Entries >= int64(info.Entries)
	return min(versions, int64(info.Keys)), hasRepeatedKeys && !isWholeTable
}

// nameKeys counts and names the keys of a damaged block.
func (f *Fault) nameKeys(run *table.KeyRun) {
	f.Affected = 0
	var last []byte
	for n := range run.N {
		key := run.Key(n)
		if n > 0 && bytes.Equal(key, last) {
			continue // an older version
		}
		last = key
		f.Affected++
		if len(f.Keys) < maxFaultKeys {
			f.Keys = append(f.Keys, string(table.UserKey(key)))
		}
	}
}

// readAhead reads a file into the page cache in chunks of 1 MiB, because reads through the memory
// mapping would fault it in page by page. It runs in the background and ignores errors. The caller
// must call stop once, which ends the reading and waits for it.
func readAhead(fsys vfs.FS, path string, size int64) (stop func()) {
	f, err := fsys.Open(path)
	if err != nil {
		return func() {}
	}

	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		defer f.Close()
		buf := make([]byte, min(size, 1<<20))
		for offset := int64(0); ; offset += int64(len(buf)) {
			select {
			case <-quit:
				return
			default:
			}
			n, err := f.ReadAt(buf, offset)
			if n < len(buf) || err != nil {
				return
			}
		}
	}()
	return func() { close(quit); <-done }
}
