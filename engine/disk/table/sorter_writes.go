package table

import (
	"context"
	"iter"
	"runtime/debug"

	"kvsh/engine"
)

// AddWrites adds a copy of each write to the sorter, under its internal key. It first passes the
// write to accept, which can reject it with an error. AddWrites stops at the first error of writes,
// ctx, accept or the sorter, and returns it.
//
// If reading the writes causes a memory fault in a mapped table, that is returned as an error too.
func (s *Sorter) AddWrites(ctx context.Context, writes iter.Seq2[engine.Write, error], accept func(engine.Write) error) (err error) {
	defer CatchFault(&err, debug.SetPanicOnFault(true))

	var ikey []byte
	count := 0
	for w, err := range writes {
		if err == nil && count%CheckEvery == 0 {
			err = ctx.Err()
		}
		if err == nil {
			err = accept(w)
		}
		if err != nil {
			return err
		}
		count++

		var expires int64
		if !w.Expires.IsZero() {
			expires = engine.ExpiryMillis(w.Expires)
		}
		ikey = AppendKey(ikey[:0], w.Family, w.Key)
		if err := s.Add(ikey, w.Value, expires, w.Delete); err != nil {
			return err
		}
	}
	return nil
}

// VersionOf returns the version that a write makes, with revision 0. It appends the internal key to
// buffer, and borrows the value from w.
func VersionOf(w engine.Write, buffer []byte) Version {
	v := Version{Key: AppendKey(buffer, w.Family, w.Key), Deleted: w.Delete}
	if w.Delete {
		return v
	}
	v.Value, v.Size = w.Value, len(w.Value)
	if !w.Expires.IsZero() {
		v.Expires = engine.ExpiryMillis(w.Expires)
	}
	return v
}
