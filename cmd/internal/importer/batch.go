package importer

import (
	"context"
	"fmt"
	"iter"
	"runtime/debug"

	"kvsh/engine"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
)

// LoadBatches calls load with n writes at a time, and adds up the results. n must be positive, and
// load must consume its whole batch unless it fails. If a batch fails, the earlier ones stay
// committed, and the error says so.
//
// LoadBatches does not read ahead, so it learns of the end of the input only within a batch. The
// last batch may therefore be empty.
func LoadBatches(writes iter.Seq2[engine.Write, error], n int, load func(iter.Seq2[engine.Write, error]) (engine.LoadResult, error)) (
	total engine.LoadResult, err error,
) {
	next, stop := iter.Pull2(writes)
	defer stop()

	for isLast := false; !isLast; {
		result, err := load(func(yield func(engine.Write, error) bool) {
			for range n {
				w, err, ok := next()
				isLast = !ok
				if isLast || !yield(w, err) {
					return
				}
			}
		})
		if err != nil && total.Rev > 0 {
			err = fmt.Errorf("%w; the earlier batches were imported, up to revision %d", err, total.Rev)
		}
		if err != nil {
			return total, err
		}

		total.Rev = max(total.Rev, result.Rev)
		total.Added += result.Added
		total.Changed += result.Changed
		total.Same += result.Same
		total.Kept += result.Kept
		total.Deleted += result.Deleted
	}
	return total, nil
}

// repeatsMemory is how many bytes CountRepeats may use to sort the keys.
const repeatsMemory = 8 << 20

// CountRepeats yields the writes unchanged, and counts how many repeat an earlier key, for Notices.
// An import in batches needs it, because a batch cannot tell a key that an earlier batch has
// written from a key that existed before the import.
//
// Keys that do not fit in memory go to temporary files in dir. If that fails, the import goes on.
func (in *Input) CountRepeats(ctx context.Context, writes iter.Seq2[engine.Write, error], dir string) iter.Seq2[engine.Write, error] {
	return func(yield func(engine.Write, error) bool) {
		sorter := table.NewSorter(vfs.OS, dir, repeatsMemory)
		sorter.Nameless = true
		defer sorter.Close()

		var key []byte
		var added int64
		for w, err := range writes {
			// In a log of changes, it is normal for a key to recur. Expired records have their own
			// notice.
			if !in.records.IsHistory() && !in.isExpired(w.Expires) {
				key = table.AppendKey(key[:0], w.Family, w.Key)
				_ = sorter.Add(key, nil, 0, false) // Finish returns the error too.
				added++
			}
			if !yield(w, err) || err != nil {
				return
			}
		}

		distinct, err := countKeys(ctx, sorter)
		if err != nil {
			in.repeatsErr = err
			return
		}
		in.batchRepeats = added - distinct
	}
}

// countKeys returns the number of distinct keys in a sorter.
func countKeys(ctx context.Context, sorter *table.Sorter) (n int64, err error) {
	defer table.CatchFault(&err, debug.SetPanicOnFault(true))
	sorted, err := sorter.Finish()
	if err != nil {
		return 0, err
	}
	err = table.Each(ctx, sorted, func(*table.Version) error {
		n++
		return nil
	})
	return n, err
}
