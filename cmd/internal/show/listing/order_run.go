package listing

import (
	"context"
	"errors"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/memlimit"
	"kvsh/format/field"
)

// A sortRun sorts the entries of one range. Parallel workers parse the sort fields of each entry,
// and a collector gathers the results:
//
//   - Normally it keeps all entries in a sorter, which sorts them at the end.
//   - With --limit, it trims the sorter to the first entries from time to time.
//   - If memory runs short, it moves the entries to a spill, which sorts in temporary files. It
//     does not if the database is in memory, or if those files cannot be written.
//
// The direction of a descending field depends on its values: if most are numbers, placeholders such
// as NA still come last. The directions are therefore certain only after the scan, but trimming and
// spilling need them earlier. The collector then guesses them from the values so far, and if the
// guess proves wrong, the run scans a second time.
type sortRun struct {
	s  *session.Session
	tx engine.Tx

	// keys is the range to scan, without its Reverse and Limit, which apply after sorting. Reverse
	// has flipped the direction of each field, and Limit has become limit, where 0 means none.
	keys     engine.Range
	fields   []sortField
	limit    int
	keysOnly bool // See Order.KeysOnly.
	maySpill bool

	// Each scan replaces these. spill is nil while the entries fit in memory.
	spill    *spill
	findings orderFindings
}

func newSortRun(s *session.Session, tx engine.Tx, r engine.Range, o *Order) *sortRun {
	fields := slices.Clone(o.fields)
	if r.Reverse {
		for i := range fields {
			fields[i].descending = !fields[i].descending
		}
	}

	keys := r
	keys.Reverse = false
	keys.Limit = 0
	return &sortRun{
		s:        s,
		tx:       tx,
		keys:     keys,
		fields:   fields,
		limit:    r.Limit,
		keysOnly: o.KeysOnly,
		maySpill: !dbpath.IsMemory(s.Path()),
	}
}

func (run *sortRun) hasLimit() bool   { return run.limit > 0 }
func (run *sortRun) hasSpilled() bool { return run.spill != nil }

// sort returns the entries in order. The caller must close run.spill, even after an error.
func (run *sortRun) sort(ctx context.Context) (iter.Seq2[engine.Entry, error], error) {
	collected, err := run.collect(ctx, nil)
	if err != nil {
		return nil, err
	}

	// If the first values were not typical, scan again with the right directions.
	directions := run.findings.directions()
	if collected.hasSortedEarly() && !slices.Equal(collected.directions, directions) {
		collected, err = run.collect(ctx, directions)
		if err != nil {
			return nil, err
		}
	}

	inMemory := collected.sorter
	if inMemory.entries.len > 0 || run.hasSpilled() {
		query.WarnOfSecretFields(run.s, run.findings.secretCount)
		if err := run.checkFieldsExist(ctx); err != nil {
			return nil, err
		}
	}

	if run.hasSpilled() {
		return run.spill.firstEntries(ctx, run.tx, run.limit), nil
	}
	inMemory.setDirections(directions)
	return inMemory.firstEntries(run.limit), nil
}

// collect is like scan, but starts again in memory if the temporary files cannot be written.
func (run *sortRun) collect(ctx context.Context, directions []field.Direction) (*collector, error) {
	collected, err := run.scan(ctx, directions)
	if failure, ok := errors.AsType[spillError](err); ok {
		run.s.Note("sorting in memory: " + failure.Error())
		run.maySpill = false
		return run.scan(ctx, directions)
	}
	return collected, err
}

// scan reads the entries and their sort keys into a new collector. directions is nil if they are
// not known yet.
func (run *sortRun) scan(ctx context.Context, directions []field.Direction) (*collector, error) {
	run.spill.close()
	run.spill = nil
	run.findings = newOrderFindings(run.fields, run.hasLimit(), query.SourceOf(run.s))

	c := &collector{run: run, sorter: &sorter{columns: make([]keyColumn, len(run.fields))}, directions: directions}
	job := query.Job[[]sortValue]{
		NewWorker: run.newWorker,
		Use:       func(e *engine.Entry, values *[]sortValue) error { return c.add(ctx, e, *values) },
	}
	if err := query.Each(ctx, run.s, run.tx, run.keys, job); err != nil {
		return nil, err
	}

	if run.hasSpilled() {
		return c, spillErrorOf(run.spill.sorter.Flush())
	}
	return c, nil
}

// trimSlack keeps a collector with a small limit from trimming too often. Each trim is a sort, so a
// collector trims only once it has about twice the limit plus trimSlack entries.
const trimSlack = 1000

// A collector gathers the entries of one scan. With a limit, it trims them from time to time, which
// drops the entries beyond the limit. When memory runs short, it hands them over to run.spill.
type collector struct {
	run    *sortRun
	sorter *sorter
	memory memlimit.Gauge

	// Trimming and spilling both need the directions before the scan has ended. See fixDirections.
	directions []field.Direction

	// Once isTrimmed is set, the first run.limit entries of sorter are in order.
	isTrimmed bool
}

// add collects an entry, which has these values in the sort fields.
func (c *collector) add(ctx context.Context, e *engine.Entry, values []sortValue) error {
	run := c.run
	run.findings.observe(e, values)
	if run.hasSpilled() {
		return run.spill.add(compact(e), func(column int) *field.SortKey { return &values[column].key })
	}

	// After a trim, an entry can be in the result only if it beats the last entry that was kept.
	isPastLimit := c.isTrimmed && !c.sorter.precedesEntry(values, run.limit-1)
	if isPastLimit {
		return nil
	}
	c.sorter.add(e, values)

	isWorthTrimming := run.hasLimit() && (c.sorter.entries.len-trimSlack)/2 > run.limit
	if isWorthTrimming {
		c.fixDirections()
		c.sorter.setDirections(c.directions)
		c.sorter.keepFirst(run.limit)
		c.isTrimmed = true
	}

	if run.maySpill && c.memory.IsFull(len(e.Key)+len(e.Value)) {
		c.fixDirections()
		run.spill = newSpill(c.directions, run.keysOnly, dbpath.IsURL(run.s.Path()))
		return run.spill.takeOver(ctx, c.sorter)
	}
	return nil
}

// fixDirections guesses the directions from the values so far, unless they are already fixed.
func (c *collector) fixDirections() {
	if c.directions == nil {
		c.directions = c.run.findings.directions()
	}
}

// hasSortedEarly reports whether the collected entries depend on c.directions.
func (c *collector) hasSortedEarly() bool { return c.isTrimmed || c.run.hasSpilled() }

// checkFieldsExist returns the error of query.NoSortField if no value has one of the
// fields, unless that field is marked as optional. A value that --where has left out counts,
// because it proves that the name is not mistyped.
func (run *sortRun) checkFieldsExist(ctx context.Context) error {
	all := query.Unfiltered(run.tx)
	isFiltered := all != nil
	if isFiltered && len(run.findings.unseenFields()) > 0 {
		search := query.FieldJob(run.fieldNames(), func(_ *engine.Entry, values []field.Value) error {
			run.findings.observeUnselected(values)
			if len(run.findings.unseenFields()) == 0 {
				return query.ErrEnough
			}
			return nil
		})
		if err := query.Each(ctx, run.s, all, run.keys, search); err != nil {
			return err
		}
	}

	for _, f := range run.findings.unseenFields() {
		if !f.isOptional() {
			return query.NoSortField(f.name)
		}
		run.findings.skippedFields = append(run.findings.skippedFields, f.name)
	}
	return nil
}

func (run *sortRun) fieldNames() (names []string) {
	for _, f := range run.fields {
		names = append(names, f.name)
	}
	return names
}

// A sortValue is one field of an entry, parsed for sorting.
type sortValue struct {
	key          field.SortKey
	value        field.Value
	isMisordered bool // The value sorts as text, but looks like a date, an amount or a version.
}

// newWorker returns a worker that finds the fields of the order in each entry.
func (run *sortRun) newWorker(context.Context) query.Worker[[]sortValue] {
	fields := run.fields
	set := field.NewSet(run.fieldNames()...)
	var values []sortValue
	return func(entries []*engine.Entry, results [][]sortValue) {
		// The results of a batch share one buffer, in which each entry has a value for each field.
		clear(values)
		count := len(entries) * len(fields)
		values = slices.Grow(values[:0], count)[:count]

		for i, e := range entries {
			results[i] = values[i*len(fields):][:len(fields)]
			for j, v := range set.Find(e.Key, e.Value) {
				// Ignore the final newline of a plain value, as echo writes it.
				v = v.Line(fields[j].name)
				parsed := &results[i][j]
				parsed.value = v
				parsed.key = fields[j].sortKey(e, v)
				parsed.isMisordered = !fields[j].isNatural && parsed.key.Misorders()
			}
		}
	}
}

// sortKey returns the sort key of an entry whose value has v in this field.
func (f *sortField) sortKey(e *engine.Entry, v field.Value) field.SortKey {
	switch {
	case f.name == keySize:
		return field.IntSortKey(e.Size)
	case f.name == keyExpiry:
		return field.TimeSortKey(e.Expires)
	case f.name == keyRev && e.Rev == 0: // An uncommitted write is newer than every revision.
		return field.IntSortKey(math.MaxInt)
	case f.name == keyRev:
		return field.IntSortKey(int(e.Rev))
	case f.name == keyTime:
		return lastChangeSortKey(e)
	case f.name == keyStem, f.name == keyNumber:
		return keyPartSortKey(e.Key, f.name)
	case v.Kind == field.Missing:
		return emptyKey
	}

	direction := field.Ascending
	if f.descending {
		direction = field.Descending
	}
	if f.isNatural {
		return field.NaturalSortKey(v, direction)
	}
	return field.NewSortKey(v, direction)
}

// lastChangeSortKey returns the sort key of keyTime.
func lastChangeSortKey(e *engine.Entry) field.SortKey {
	switch {
	case e.Rev == 0: // An uncommitted write is newer than every commit.
		return field.TimeSortKey(time.UnixMilli(math.MaxInt64))
	case e.Stamp == 0:
		return emptyKey
	}

	// The low 16 bits of a stamp order the commits within a millisecond.
	counter := uint16(e.Stamp)
	return field.TimeSortKey(e.Stamp.Time().Add(time.Duration(counter)))
}

// keyPartSortKey returns the sort key of keyStem or keyNumber. The key order:10 has the stem
// "order:" and the number 10. A key that is itself a number or a time is not split.
func keyPartSortKey(key, part string) field.SortKey {
	sortKeyOf := func(text string) field.SortKey {
		return field.NewSortKey(field.Value{Kind: field.Text, Raw: []byte(text)}, field.Ascending)
	}
	stem := key
	if sortKeyOf(key).Class == field.TextClass {
		stem = strings.TrimRight(key, "0123456789")
	}
	if part == keyStem {
		return sortKeyOf(stem)
	}
	return sortKeyOf(key[len(stem):])
}
