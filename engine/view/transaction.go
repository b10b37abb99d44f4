package view

import (
	"errors"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/engine/log"
)

// A Transaction is a decoded piece of the log. It converts to repair.Record, its public form, which documents the fields.
type Transaction struct {
	Rev      engine.Rev
	Stamp    engine.Stamp
	Author   string
	Message  string
	Writes   []engine.Write
	Imported int64
	File     string
	Offset   int64
	Length   int64
	Checksum uint32
	Bad      string
	LastRev  engine.Rev
}

// Clone returns a copy that shares no slice with t.
func (t *Transaction) Clone() *Transaction {
	clone := *t
	clone.Writes = slices.Clone(t.Writes)
	for i := range clone.Writes {
		clone.Writes[i].Value = slices.Clone(t.Writes[i].Value)
	}
	return &clone
}

// A Decoder turns pieces of the log into transactions, whose slices are valid until Reset. The zero value is ready to use.
type Decoder struct {
	writes []engine.Write
	values []byte

	// The next transaction probably shares these with the last one.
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
	if p.Rec == nil {
		t.LastRev = p.LastUnreadable()
		for _, o := range log.GuessOperations(p.Raw) {
			d.addOperation(t, &o)
		}
		return
	}
	c := CommitOf(p.Rec, d.author)
	d.author = c.Author
	t.Stamp, t.Author, t.Message, t.Checksum = c.Stamp, c.Author, c.Message, p.Rec.Sum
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
	first := len(d.writes) - len(t.Writes)
	d.writes = append(d.writes, w)
	t.Writes = slices.Clip(d.writes[first:])
}

// copyValue returns a copy that is never nil.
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
