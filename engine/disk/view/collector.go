package view

import (
	"bytes"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
)

// A Collector turns records of the log, which are in commit order, into versions that are sorted by
// key as in a table. It copies only the writes that its query selects. Call Add for each operation,
// and then Finish.
type Collector struct {
	query *table.Query
	batch *table.Batch
	ikey  []byte // a buffer for the internal key of the current operation
}

// NewCollector returns a collector for the writes that query selects.
func NewCollector(query *table.Query) *Collector {
	return &Collector{query: query, batch: table.NewBatch()}
}

// Add copies op, an operation of r, if the query selects its key. op must be a set or a delete, and
// the records must come in the order of the log.
func (c *Collector) Add(r *log.Record, op *log.Operation) {
	c.ikey = table.AppendKey(c.ikey[:0], op.Family, op.Key)
	if !c.query.Has(c.ikey) {
		return
	}
	v := versionWithKey(r, op, c.ikey)
	if c.query.KeysOnly {
		v.Value = nil
	}
	c.batch.Add(&v)
}

// Finish returns the sorted versions. The collector must not be used afterwards.
func (c *Collector) Finish() *table.Batch {
	c.batch.Sort()
	return c.batch
}

// A collectedRange is the result of one scan of a Tail, kept so that later scans need not read the
// log again. It holds all versions from lo to hi in the tail's segment files, up to revision at.
type collectedRange struct {
	versions *table.Batch
	lo, hi   []byte // lo is inclusive, hi is exclusive; nil means no limit
	keysOnly bool   // the versions lack their values
	at       engine.Rev
}

// covers reports whether c has every version that query o needs at revision at.
func (c *collectedRange) covers(o *table.Query, at engine.Rev) bool {
	lacksValues := c.keysOnly && !o.KeysOnly
	if lacksValues || at > c.at {
		return false
	}
	endsWithin := c.hi == nil || (o.Hi != nil && bytes.Compare(o.Hi, c.hi) <= 0)
	return endsWithin && bytes.Compare(o.Lo, c.lo) >= 0
}
