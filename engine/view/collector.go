package view

import (
	"bytes"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/table"
)

// A Collector copies the writes that a query selects from records of the log, and sorts them.
type Collector struct {
	query *table.Query
	batch *table.Batch
	ikey  []byte // reused
}

// NewCollector returns a collector for the writes that query selects.
func NewCollector(query *table.Query) *Collector {
	return &Collector{query: query, batch: table.NewBatch()}
}

// Add takes a set or a delete. Records must come in the order of the log.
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

// A collectedRange holds all versions of a range of keys in the files of a tail, up to a revision.
type collectedRange struct {
	versions *table.Batch
	lo, hi   []byte // as in table.Query
	keysOnly bool
	at       engine.Rev
}

// covers reports whether the range has all that a query needs at a revision.
func (c *collectedRange) covers(o *table.Query, at engine.Rev) bool {
	lacksValues := c.keysOnly && !o.KeysOnly
	if lacksValues || at > c.at {
		return false
	}
	endsWithin := c.hi == nil || (o.Hi != nil && bytes.Compare(o.Hi, c.hi) <= 0)
	return endsWithin && bytes.Compare(o.Lo, c.lo) >= 0
}
