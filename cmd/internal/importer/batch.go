package importer

import (
	"fmt"
	"iter"
	"unsafe"

	"kvsh/engine"
)

// maxHeldBytes limits the memory in which LoadBatches holds a batch. It reads the rest of a larger
// batch while that is loaded.
const maxHeldBytes = 16 << 20

// A Batch is the writes of one commit. A pipe cannot be read again, so they are held in memory
// until they are committed.
type Batch struct {
	// IsWhole means that all writes are held, so Writes may be called more than once.
	IsWhole bool

	next    func() (engine.Write, error, bool) // reads the input
	unread  int                                // how many more writes belong to the batch
	isLast  bool                               // the input has ended
	readErr error                              // the error that has ended the input

	held []engine.Write
	text []byte // the keys and values of held
}

// LoadBatches calls load with n writes at a time, and adds up the results. n must be positive, and
// load must consume its whole batch unless it fails. If a batch fails, the earlier ones stay
// committed, and the error says so.
//
// LoadBatches does not read beyond a batch, so it learns of the end of the input only within one.
// The last batch may therefore be empty.
func LoadBatches(writes iter.Seq2[engine.Write, error], n int, load func(*Batch) (engine.LoadResult, error)) (
	total engine.LoadResult, err error,
) {
	next, stop := iter.Pull2(writes)
	defer stop()

	for batch := (&Batch{next: next}); !batch.isLast; {
		batch.refill(n)
		result, err := load(batch)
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

// refill begins the next batch of n writes, and holds as many of them as maxHeldBytes allows.
func (b *Batch) refill(n int) {
	b.unread, b.held, b.text = n, b.held[:0], b.text[:0]
	for len(b.text)+len(b.held)*int(unsafe.Sizeof(engine.Write{})) < maxHeldBytes {
		w, ok := b.read()
		if !ok {
			break
		}
		b.hold(w)
	}
	b.IsWhole = b.unread == 0 || b.isLast
}

// read returns the next write of the input, unless the batch or the input has ended.
func (b *Batch) read() (w engine.Write, ok bool) {
	if b.unread == 0 || b.isLast {
		return w, false
	}
	b.unread--
	w, b.readErr, ok = b.next()
	b.isLast = !ok || b.readErr != nil
	return w, !b.isLast
}

// hold copies a write, whose bytes the reader is about to reuse.
func (b *Batch) hold(w engine.Write) {
	start := len(b.text)
	b.text = append(append(b.text, w.Key...), w.Value...)
	copied := b.text[start:len(b.text):len(b.text)]
	if w.Value != nil {
		w.Value = copied[len(w.Key):]
	}
	w.Key = unsafe.String(unsafe.SliceData(copied), len(w.Key))
	b.held = append(b.held, w)
}

// Writes yields the writes of the batch, and then the error of the input, if it has one.
func (b *Batch) Writes(yield func(engine.Write, error) bool) {
	for _, w := range b.held {
		if !yield(w, nil) {
			return
		}
	}
	for w, ok := b.read(); ok; w, ok = b.read() {
		if !yield(w, nil) {
			return
		}
	}
	if b.readErr != nil {
		yield(engine.Write{}, b.readErr)
	}
}

// IsLast reports whether the input has ended within the batch. Call it after Writes.
func (b *Batch) IsLast() bool { return b.isLast }
