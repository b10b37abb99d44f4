package query

import (
	"context"
	"errors"
	"iter"
	"slices"

	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/field"
)

// A command describes its work on the selected entries as a Job, which parallel.go runs on all
// cores. The functions that run a job differ in how much the caller provides:
//
//	Run, Scan  a Selector; they open the transaction and show the progress
//	Each       a transaction and a range
//	EachOf     the entries themselves
//
// The second half of this file builds the common kinds of jobs.

// ErrEnough is an error that a job returns to end a scan early. The scan then succeeds.
var ErrEnough = errors.New("enough")

// Scan calls f with each selected entry, in order, until f returns an error. It is Run for a job
// that has no work to do in parallel.
func Scan(ctx context.Context, s *session.Session, command string, sel *Selector, f func(*engine.Entry) error, change ...func(*engine.Range)) error {
	return Run(ctx, s, command, sel, EntryJob(f), change...)
}

// Run runs a job on the entries that sel selects, in the state of sel.At. command labels the
// progress display. Each function in change may adjust the range before it is read. The entries are
// borrowed: see engine.Range.Borrow.
func Run[T any](ctx context.Context, s *session.Session, command string, sel *Selector, job Job[T], change ...func(*engine.Range)) error {
	r, err := sel.Resolve(ctx)
	if err != nil {
		return err
	}
	r.Borrow = true
	for _, f := range change {
		f(&r)
	}

	// Record what the notes and warnings after the scan need to know about the selected entries.
	use := job.Use
	job.Use = func(e *engine.Entry, result *T) error {
		sel.found = true
		if sel.summary != nil {
			sel.summary.containers.Add(e.Key, e.Value, sel.summary.fields)
		}
		return use(e, result)
	}

	p := s.StartProgress(command)
	defer p.End()
	return s.DB.ViewAt(p.Context(ctx), sel.At, func(tx engine.Tx) error {
		return Each(ctx, s, sel.Filter(ctx, p.Scanning(tx)), r, job)
	})
}

// Each runs a job on the entries that tx.Scan(r) yields, normally on all cores. If tx is from
// Selector.Filter, the workers also test --where. tx must be from a View or ViewAt of s.
func Each[T any](ctx context.Context, s *session.Session, tx engine.Tx, r engine.Range, job Job[T]) error {
	// An open transaction remembers what it has read, so reading ahead could make its commit fail with a conflict.
	p := pipeline[T]{job: job, serial: s.DB.InTx()}

	// The wrappers that Filter adds would filter on one core, so the pipeline takes over their work and scans the transaction
	// inside. Filter adds only one of the two. The limit counts entries that pass, so it moves to the pipeline as well.
	// A filter that may refuse stays in place if there is a limit, because its Scan may have to read
	// past that limit.
	filtered, isFiltered := tx.(*filteredTx)
	mayRefuse := isFiltered && filtered.mayRefuse
	if isFiltered && (!mayRefuse || r.Limit == 0) {
		if !filtered.keepsObservations {
			filtered.where.observed().Reset()
		}
		tx, p.where, p.limit = filtered.Tx, filtered.where, r.Limit
		r.Limit, r.KeysOnly = 0, false // the conditions need the values
	}
	// The Scan of a secretSkippingTx would also report secrets that were only read ahead.
	if plain, ok := tx.(*secretSkippingTx); ok {
		tx, p.skippedSecrets, p.limit = plain.Tx, plain.skipped, r.Limit
		r.Limit = 0
	}
	if err := p.run(ctx, tx.Scan(r)); err != nil || !mayRefuse {
		return err
	}
	return filtered.where.Refusal()
}

// EachOf runs a job on entries that have already been read, on all cores.
func EachOf[T any](ctx context.Context, entries iter.Seq2[engine.Entry, error], job Job[T]) error {
	p := pipeline[T]{job: job}
	return p.run(ctx, entries)
}

// Count returns the number of selected entries in a range.
func (sel *Selector) Count(ctx context.Context, s *session.Session, tx engine.Tx, r engine.Range) (n int64, err error) {
	if sel.Where == nil {
		return sel.onlyOld(tx).Count(r)
	}
	return CountFiltered(ctx, s, sel.Filter(ctx, tx), r)
}

// CountFiltered counts the entries of a range on all cores. tx comes from Filter or StrictFilter.
func CountFiltered(ctx context.Context, s *session.Session, tx engine.Tx, r engine.Range) (n int64, err error) {
	r.Borrow = true
	err = Each(ctx, s, tx, r, EntryJob(func(*engine.Entry) error {
		n++
		return nil
	}))
	return n, err
}

// EntryJob returns a job that calls use with each entry.
func EntryJob(use func(*engine.Entry) error) Job[struct{}] {
	return Job[struct{}]{Use: func(e *engine.Entry, _ *struct{}) error { return use(e) }}
}

// FieldJob returns a job that calls use with each entry and its fields, in the order of names. The
// workers do the parsing. The slice of fields is valid only during the call.
func FieldJob(names []string, use func(e *engine.Entry, fields []field.Value) error) Job[[]field.Value] {
	return Job[[]field.Value]{
		NewWorker: func(context.Context) Worker[[]field.Value] {
			set := field.NewSet(names...)
			// Find reuses its result, so the fields of the whole batch are copied into all.
			var all []field.Value
			return func(entries []*engine.Entry, results [][]field.Value) {
				clear(all)
				all = all[:0]
				for i, e := range entries {
					all = append(all, set.Find(e.Key, e.Value)...)
					results[i] = all[len(all)-len(names):]
				}
			}
		},
		Use: func(e *engine.Entry, fields *[]field.Value) error { return use(e, *fields) },
	}
}

// SummaryJob is a FieldJob for sums, statistics and groups. Like a condition, it ignores the final
// newline of a plain value.
func SummaryJob(names []string, use func(e *engine.Entry, fields []field.Value) error) Job[[]field.Value] {
	if !slices.Contains(names, field.Whole) {
		return FieldJob(names, use)
	}
	return FieldJob(names, func(e *engine.Entry, fields []field.Value) error {
		for i, name := range names {
			fields[i] = fields[i].Line(name)
		}
		return use(e, fields)
	})
}

// An Encoder appends the output for an entry to dst. It may append nothing, to leave the entry to the job.
type Encoder func(dst []byte, e *engine.Entry) []byte

// maxEncoded limits the output that a worker holds. The worker skips values of this size or more,
// and skips the rest of a batch once it has encoded this many bytes.
const maxEncoded = 1 << 20

// EncodingJob returns a job whose workers encode the entries for output. Each worker gets its own
// Encoder from newEncoder. The job calls use with each entry and its encoding, which is valid only
// during the call. If the encoding is empty, use must encode the entry itself.
func EncodingJob(newEncoder func() Encoder, use func(e *engine.Entry, encoded []byte) error) Job[[]byte] {
	return Job[[]byte]{
		NewWorker: func(context.Context) Worker[[]byte] {
			encode := newEncoder()
			var all []byte
			return func(entries []*engine.Entry, results [][]byte) {
				all = all[:0]
				for i, e := range entries {
					start := len(all)
					if start < maxEncoded && len(e.Value) < maxEncoded {
						all = encode(all, e)
					}
					results[i] = all[start:]
				}
			}
		},
		Use: func(e *engine.Entry, encoded *[]byte) error { return use(e, *encoded) },
	}
}
