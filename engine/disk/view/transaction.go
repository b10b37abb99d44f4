package view

import (
	"errors"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
)

// A Transaction is a decoded log.Piece: the record of one commit, or a damaged place in the log. It
// is converted to its public form, repair.Record, so both types must have the same fields.
type Transaction struct {
	Rev      engine.Rev // if no record can be read, the revision that is expected there
	Skipped  engine.Rev // as in engine.Commit
	Stamp    engine.Stamp
	Author   string
	Message  string
	Writes   []engine.Write // for a damaged place, a guess that may be wrong
	Imported int64          // how many writes are in imported tables, and so not in Writes
	File     string         // relative to the database: the segment, or its folder if it is missing
	Offset   int64
	Length   int64
	Checksum uint32
	Bad      string     // describes the damage; empty for an intact record
	LastRev  engine.Rev // the last revision that the damage makes unreadable; 0 if unknown
}

// Previous returns the revision of the transaction before t, as engine.Commit.Previous does.
func (t *Transaction) Previous() engine.Rev { return t.Rev - 1 - t.Skipped }

// Clone returns a copy that shares no slice with t.
func (t *Transaction) Clone() *Transaction {
	clone := *t
	clone.Writes = slices.Clone(t.Writes)
	for i := range clone.Writes {
		clone.Writes[i].Value = slices.Clone(t.Writes[i].Value)
	}
	return &clone
}

// A Decoder turns pieces of the log into transactions. To save allocations, the writes and values
// of all transactions are slices of two shared buffers, and are valid until Reset. The zero value
// is ready to use.
type Decoder struct {
	writes []engine.Write
	values []byte

	// The next transaction probably has the same author and file as the last one, and can share
	// these strings.
	author  string
	segment log.Segment
	file    string
}

// Reset lets later transactions reuse the memory of the earlier ones.
func (d *Decoder) Reset() { d.writes, d.values = d.writes[:0], d.values[:0] }

// Decode sets t to a copy of a piece.
func (d *Decoder) Decode(t *Transaction, p *log.Piece) {
	if d.segment != *p.Seg {
		d.segment, d.file = *p.Seg, p.Seg.File()
	}
	*t = Transaction{Rev: revOf(p), File: d.file, Offset: p.Before.Offset, Length: p.End - p.Before.Offset, Bad: p.Bad}

	// If no record can be read, salvage what the damaged bytes seem to contain.
	if p.Rec == nil {
		t.LastRev = p.LastUnreadable()
		for _, o := range log.GuessOperations(p.Raw) {
			d.addOperation(t, &o)
		}
		return
	}

	c := CommitOf(p.Rec, d.author)
	d.author = c.Author
	t.Skipped, t.Stamp, t.Author, t.Message, t.Checksum = c.Skipped, c.Stamp, c.Author, c.Message, p.Rec.Sum

	d.writes = slices.Grow(d.writes, p.Rec.Count)
	d.values = slices.Grow(d.values, len(p.Rec.Body))
	err := p.Rec.Each(func(o *log.Operation) error {
		d.addOperation(t, o)
		return nil
	})
	if bad, ok := errors.AsType[*engine.CorruptError](err); ok && t.Bad == "" {
		t.Bad = bad.Reason
	}
}

// addOperation adds an operation to t, whose writes are the last ones in d.writes.
func (d *Decoder) addOperation(t *Transaction, o *log.Operation) {
	if o.Op == log.OpIngest {
		t.Imported += o.Table.Entries
		return
	}
	w := engine.Write{Family: string(o.Family), Key: string(o.Key), Delete: o.Op == log.OpDelete}
	if !w.Delete {
		w.Value = d.copyValue(o.Value)
	}
	if o.Expires != 0 {
		w.Expires = time.UnixMilli(o.Expires)
	}

	// Slice t.Writes again, because append may move d.writes. Clip keeps a caller's append from
	// overwriting the next transaction.
	first := len(d.writes) - len(t.Writes)
	d.writes = append(d.writes, w)
	t.Writes = slices.Clip(d.writes[first:])
}

// copyValue returns a copy of value in the shared buffer. An empty value yields an empty slice, not
// nil.
func (d *Decoder) copyValue(value []byte) []byte {
	if len(value) == 0 {
		return []byte{}
	}
	start := len(d.values)
	d.values = append(d.values, value...)
	return slices.Clip(d.values[start:])
}

// revOf returns the revision of a piece, or the revision that is expected in a damaged place.
func revOf(p *log.Piece) engine.Rev {
	if p.Rec == nil {
		return p.Before.Rev + 1
	}
	return p.Rec.Rev
}
