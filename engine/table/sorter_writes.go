package table

import (
	"context"
	"iter"
	"runtime/debug"

	"kvsh/engine"
)

// AddWrites adds all the writes. It first passes each one to accept, and stops at the first error of writes, ctx or accept.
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
