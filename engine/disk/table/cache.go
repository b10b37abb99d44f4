package table

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// A Cache holds the open tables of a database. All readers of a table share one [Table], which
// remembers the parts that it has verified, so later reads need not verify them again. A Cache is
// safe for concurrent use. It evicts nothing by itself; see Keep.
type Cache struct {
	Dir *vfs.Dir // the directory of the database

	mu     sync.Mutex
	tables map[uint64]*Table // by ID; the cache holds a reference to each
}

var errDigest = errors.New("is not the table that was written: its digest differs")

// Open returns the table that ref refers to. The caller must call Release. If the table is not in
// the cache, Open opens it with the revision in as, and returns a *engine.CorruptError if its
// digest (ID, size and checksum) differs from ref.
func (c *Cache) Open(ref Ref, as Assigned) (*Table, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.tables[ref.ID]; t != nil {
		t.Retain()
		return t, nil
	}

	name := FileName(ref.ID)
	t, err := Open(c.Dir, filepath.FromSlash(name), name, as)
	if err != nil {
		return nil, fmt.Errorf("open table: %w", err)
	}
	if i := t.Info; i.ID != ref.ID || i.Size != ref.Size || i.Sum != ref.Sum {
		t.Release()
		return nil, &engine.CorruptError{File: name, Reason: errDigest.Error()}
	}

	if c.tables == nil {
		c.tables = make(map[uint64]*Table)
	}
	t.Retain() // the cache's own reference
	c.tables[ref.ID] = t
	return t, nil
}

// Keep removes the tables for which live returns false from the cache. They are closed when
// nobody else uses them.
func (c *Cache) Keep(live func(id uint64) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, t := range c.tables {
		if !live(id) {
			delete(c.tables, id)
			t.Release()
		}
	}
}
