package importer

import (
	"fmt"
	"iter"

	"kvsh/engine"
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
