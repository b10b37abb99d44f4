package local

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"runtime/debug"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/progress"
)

// A run is a list of tables whose keys do not overlap. A merge combines several runs into a new
// one, and drops the versions of keys that no readable revision needs. maintenance.go chooses the
// runs. A merge that is meant to drop such versions from all runs is called a sweep.
//
// A merge works in steps, in the order of the keys, so a commit does only a limited part of it
// however large the runs are. Each step is recorded in MANIFEST, from where any process can
// continue. For example, after a step that ends at the key f:
//
//	old run 1  (a c e) g k    the keys in parentheses have moved, and are no longer read here
//	old run 2  (b c f) m
//	new run    a b c e f
//
// Each step does one of three things:
//
//   - It writes the next range of keys to a new table, and records that they have left the old runs
//     (see stepPlan).
//   - It moves tables to the new run as they are, if there is nothing to merge or drop in them.
//   - It moves some versions of a key that has too many for one step to a run of their own (see
//     splitKey).

// A merger does one step of a merge.
type merger struct {
	db          *DB
	base        *view.Base
	merge       *manifest.Merge // which runs are merged, and into which run
	inputs      *view.Selection // the tables that are left to merge
	retention   table.Retention // which versions to keep; the same for planning and writing
	maxBytes    int64           // limit for the bytes that the step writes
	isSweep     bool            // the merge begins with this step, and it is a sweep
	rewritesAll bool            // reuse no table, so that every block is read and verified
}

// maxTablesPerStep is how many tables a step may open in order to reuse or drop them.
const maxTablesPerStep = 64

// mergeStep continues the merge in progress, or begins the next one. It writes about size bytes.
// cost is the work that was done, in bytes, and is 0 if there is nothing to merge. The caller holds
// the lock on tables/.
func (db *DB) mergeStep(ctx context.Context, size int64) (cost int64, err error) {
	base, _, err := db.reload()
	if err != nil {
		return 0, err
	}
	defer base.Release()

	step := func(merge *manifest.Merge, isSweep bool) (int64, error) {
		m := merger{db: db, base: base, merge: merge, maxBytes: size, isSweep: isSweep}
		cost, err := m.step(ctx)
		// Charge a minimum, because replacing MANIFEST is work too.
		return max(cost, size/8, 1), err
	}

	if base.Man.Merge != nil {
		return step(base.Man.Merge, false)
	}
	if sweep := nextSweep(base.Man, &db.opts.sizes); sweep != nil {
		cost, err = step(sweep, true)
		if !errors.Is(err, engine.ErrDamaged) && !manifest.IsDiskFull(err) {
			return cost, err
		}
	}

	// If a sweep has failed on damage or a full disk, a merge of small runs may still succeed.
	if tier := nextTierMerge(base.Man, &db.opts.sizes); tier != nil {
		return step(tier, false)
	}
	decompression := nextDecompression(base)
	if decompression != nil && err == nil {
		return step(decompression, false)
	}
	return 0, err
}

// nextDecompression returns a merge that rewrites the run with a compressed table, or nil if there
// is none. Older releases restored a snapshot by adopting the compressed file as a table. All other
// tables were written later, so only the table with the oldest revision has to be opened.
func nextDecompression(base *view.Base) *manifest.Merge {
	all := base.SelectAll()
	tables := tablesOf(all, func(x, y *manifest.TableLine) int { return cmp.Compare(x.MinRev, y.MinRev) })
	if len(tables) == 0 {
		return nil
	}
	oldest, err := tables[0].Open()
	if err != nil || !oldest.IsCompressed() {
		return nil // damage is reported by whoever needs the table
	}
	return newMerge(base.Man, []uint64{tables[0].Line.Run})
}

// step does the next step of the merge, and returns its cost in bytes.
func (m *merger) step(ctx context.Context) (cost int64, err error) {
	defer table.CatchFault(&err, debug.SetPanicOnFault(true))
	m.inputs = m.base.Select(m.merge.Reads)
	m.retention = m.inputs.Retention(m.db.opts.now())

	// The range of the plan is empty if a reusable table or a hot key comes first.
	plan, err := m.planStep(ctx, nil)
	switch {
	case err != nil:
		return 0, err
	case plan.lastKey == nil && plan.reusable != nil:
		return 0, m.reuseTables(ctx, plan.reusable)
	case plan.lastKey == nil && plan.hotKey != nil:
		return m.splitKey(ctx, plan.hotKey)
	}

	step := manifest.MergeStep{UpTo: string(plan.lastKey)}
	if plan.isEnd {
		step.UpTo = afterAllKeys
	}
	// Hi is exclusive, so append NUL to include the key UpTo.
	src := m.inputs.Source(table.Query{Hi: append([]byte(step.UpTo), 0), KeysOnly: !plan.keepsValues})
	return plan.cost(), m.write(ctx, table.Retained(src, m.retention), step)
}

// afterAllKeys is greater than every internal key, because such a key begins with the name of its
// column family, which is ASCII.
const afterAllKeys = "\xff"

// write writes the versions of a step to a table, and records the step.
func (m *merger) write(ctx context.Context, src table.Source, step manifest.MergeStep) error {
	w, err := m.db.writeTable(ctx, src)
	if err != nil {
		return err
	}
	defer w.Close()
	step.Tables = w.Tables
	return m.recordStep(ctx, step, w.Rename)
}

// recordStep records a step in MANIFEST. renameTables gives the new tables their final names, and
// is called under the write lock.
func (m *merger) recordStep(ctx context.Context, step manifest.MergeStep, renameTables func() error) error {
	return m.db.changeManifest(ctx, func(next *manifest.Manifest) error {
		// Changing the tables invalidates the dead range, a range of deleted keys that scans skip.
		// Store it again, since a merge does not change which keys readers find.
		deadRange := next.DeadRange()
		if err := next.AdvanceMerge(m.base.Man, m.merge, step); err != nil {
			return err
		}
		next.SetDeadRange(deadRange)
		if m.isSweep {
			// Record the day of this sweep, and restart the count of trimmed bytes; see nextSweep.
			next.UpdateUpkeep(func(status *manifest.Upkeep) { status.SweptAt, status.Trimmed = next.Passed().Seen, 0 })
		}
		return renameTables()
	})
}

// reuseTables adds a table to the new run without rewriting it, and the reusable tables that follow it directly.
func (m *merger) reuseTables(ctx context.Context, lazy *view.LazyTable) error {
	var step manifest.MergeStep
	for lazy != nil && len(step.Tables) < maxTablesPerStep {
		step.Tables = append(step.Tables, lazy.Line)
		step.UpTo = lazy.Line.Last
		next, err := m.planStep(ctx, append([]byte(lazy.Line.Last), 0))
		if err != nil {
			return err
		}
		if next.lastKey != nil {
			// Other keys come before the next reusable table, if there is one.
			break
		}
		lazy = next.reusable
	}
	return m.recordStep(ctx, step, func() error { return nil })
}

// isReusable reports whether the merge would write the versions of a table again as they are. Small tables are never
// reused, so that their number stays low. Neither are compressed tables, in which lookups are slow.
func (m *merger) isReusable(lazy *view.LazyTable) (bool, error) {
	if m.rewritesAll || tableCost(&lazy.Line) < m.db.opts.sizes.mergeStep/2 {
		return false, nil
	}
	t, err := lazy.Open()
	if err != nil || t.IsCompressed() {
		return false, err
	}
	return isUnchangedByMerge(m.inputs, lazy, m.base.Man)
}

// isUnchangedByMerge reports whether a merge of the selected tables neither adds a version to a table nor drops one.
func isUnchangedByMerge(in *view.Selection, lazy *view.LazyTable, man *manifest.Manifest) (bool, error) {
	if lazy.Line.IsPartlyMoved() {
		return false, nil
	}
	t, err := lazy.Open()
	if err != nil {
		return false, err
	}
	// A table has nothing to drop if it holds one value for each key and none expires, or if all of
	// its versions are newer than the oldest readable revision.
	onlyLive := t.Info.Keys == t.Info.Entries && t.Info.Deletes == 0 && t.Info.Expiring == 0
	if !onlyLive && lazy.Line.MinRev <= man.FirstReadable() {
		return false, nil
	}
	overlaps, err := in.Overlaps(lazy)
	return !overlaps, err
}

// tablesOf returns the selected tables in the order of compare.
func tablesOf(s *view.Selection, compare func(a, b *manifest.TableLine) int) (all []*view.LazyTable) {
	for _, r := range s.Runs {
		all = append(all, r.Tables...)
	}
	slices.SortFunc(all, func(a, b *view.LazyTable) int { return compare(&a.Line, &b.Line) })
	return all
}

// writeTable writes the versions of a source to one table, or to none if there are none. The caller must close the writer.
func (db *DB) writeTable(ctx context.Context, src table.Source) (*manifest.RunWriter, error) {
	w := db.newTableWriter(table.KindMerge)
	// Never start a second table.
	w.Size = math.MaxInt64
	n := 0
	err := table.Each(ctx, src, func(v *table.Version) error {
		n++
		if n%table.CheckEvery == 0 {
			progress.Add(ctx, table.CheckEvery)
		}
		return w.Add(v)
	})
	if err == nil {
		err = w.Finish()
	}
	if err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// newTableWriter returns a writer for new tables of the database.
func (db *DB) newTableWriter(kind table.Kind) *manifest.RunWriter {
	return &manifest.RunWriter{Dir: db.dir, Database: db.identity.ID, Kind: kind, Created: db.opts.now(), Size: db.opts.sizes.table}
}

// The work of maintenance is measured in bytes. Handling a version takes about as long as copying versionCost bytes.
const versionCost = 128

// costOf returns the work of reading a version.
func costOf(v *table.Version) int64 { return int64(len(v.Key) + v.Size + versionCost) }

// tableCost returns the work of reading a table.
func tableCost(line *manifest.TableLine) int64 { return line.Ref.Size + line.Ref.Entries*versionCost }

// A stepPlan is the range of keys that one step of a merge writes. A table of a run must have all versions of its keys, so a
// step ends between two keys. It is planned before it is written, by reading only the keys.
type stepPlan struct {
	lastKey             []byte // the last key of the range; nil if the range is empty
	readCost, keptBytes int64  // the cost of reading the range, and the size of the output
	keepsValues         bool   // whether a kept version has a value that must be read

	// At most one of these says what follows the range.
	isEnd    bool            // the end of the merge
	hotKey   []byte          // a key whose versions are too much for one step
	reusable *view.LazyTable // a table that need not be rewritten
}

// cost returns the work of the step. Half of the work for a version is to read it, and half is to write it.
func (p *stepPlan) cost() int64 { return (p.readCost + p.keptBytes) / 2 }

// planStep plans the step that begins at the key from, or at the first unmerged key if from is nil.
func (m *merger) planStep(ctx context.Context, from []byte) (*stepPlan, error) {
	p := &stepPlanner{
		Source:      m.inputs.Source(table.Query{Lo: from, KeysOnly: true}),
		merger:      m,
		tablesAhead: tablesOf(m.inputs, func(a, b *manifest.TableLine) int { return strings.Compare(a.First, b.First) }),
	}

	retention := m.retention
	// Bottom reports whether no older version of a key exists outside the merge, so that its
	// tombstone can go. The plan keeps all tombstones: they are small, and the lookups are slow.
	retention.Bottom = func([]byte) bool { return false }
	err := table.Each(ctx, table.Retained(p, retention), func(v *table.Version) error {
		// This estimates the size of the output, where a version takes about VersionWeight bytes
		// besides its key and value.
		p.keptBytes += int64(len(v.Key) + v.Size + table.VersionWeight)
		p.keepsValues = p.keepsValues || v.Size > 0
		return nil
	})
	if err == nil {
		err = p.err
	}
	return &p.stepPlan, err
}

// A stepPlanner is a table.Source that passes on the versions of the input, and ends where the step
// must end. It fills in its stepPlan on the way.
type stepPlanner struct {
	table.Source
	stepPlan
	merger      *merger
	tablesAhead []*view.LazyTable // the tables that begin after key, in order
	key         []byte            // the current key
	keyCost     int64             // the cost of the versions of key so far
	err         error
}

func (p *stepPlanner) Next() bool {
	if !p.Source.Next() {
		p.lastKey, p.isEnd = p.key, true
		return false
	}

	v := p.Cur()
	// When a new key begins, the previous key is complete, and the step may end with it.
	if !bytes.Equal(v.Key, p.key) {
		if p.key != nil {
			p.lastKey = append(p.lastKey[:0], p.key...)
		}
		p.key = append(p.key[:0], v.Key...)
		p.keyCost = 0
		p.findReusable()
		if p.reusable != nil || p.err != nil {
			return false
		}
	}

	// A key with a single version is never hot, however large that version is.
	if p.keyCost > 0 && p.keyCost+costOf(v) > p.merger.db.opts.sizes.mergeStep {
		p.hotKey = p.key
		return false
	}
	// Stop when the budget is spent, but only after a complete key, so that the merge advances.
	if p.lastKey != nil && p.cost() >= p.merger.maxBytes {
		return false
	}

	p.keyCost += costOf(v)
	p.readCost += costOf(v)
	return true
}

// findReusable sets p.reusable if a table begins with the current key and need not be rewritten.
func (p *stepPlanner) findReusable() {
	for len(p.tablesAhead) > 0 && p.tablesAhead[0].Line.First <= string(p.key) {
		lazy := p.tablesAhead[0]
		p.tablesAhead = p.tablesAhead[1:]
		if lazy.Line.First != string(p.key) {
			continue
		}
		ok, err := p.merger.isReusable(lazy)
		if err != nil {
			p.err = err
			return
		}
		if ok {
			p.reusable = lazy
			return
		}
	}
}

// A hot key has more versions than one step of a merge may copy, like a large value that is
// overwritten often. A run has all versions of a key in one table, so they cannot all go to the new
// run. Instead, each step takes the key out of some of the old tables, and writes those versions to
// a run of their own. When the rest fits into one step, the merge goes on as usual. The new runs
// are left alone until history no longer needs them.

// isHotKeyRun reports whether a table is a full run of versions of one key. Merging it with others would gain nothing.
func isHotKeyRun(line *manifest.TableLine, limits *sizes) bool {
	return line.HasOneKey() && tableCost(line) >= limits.mergeStep/2
}

// splitKey moves a hot key out of the oldest tables that have it, as many as fit into one step, and
// returns the cost. All earlier keys must have been merged.
func (m *merger) splitKey(ctx context.Context, ikey []byte) (cost int64, err error) {
	// The oldest version that history needs is the one that was current at the first readable
	// revision.
	var oldest engine.Rev
	v, ok, err := m.base.Get(ikey, m.base.Man.FirstReadable())
	if err != nil {
		return 0, err
	}
	if ok {
		oldest = v.Rev
	}

	key := string(ikey)
	query := table.Query{Lo: ikey, Hi: []byte(key + "\x00")}
	step := manifest.MergeStep{UpTo: key}
	var copied []uint64 // the tables in step.Only whose versions are still needed
	for _, lazy := range tablesOf(m.inputs, func(a, b *manifest.TableLine) int { return cmp.Compare(a.MinRev, b.MinRev) }) {
		// Earlier steps have moved the keys up to Line.Lower out of the table.
		hasMovedOut := lazy.Line.Lower >= key
		if lazy.Line.First > key || hasMovedOut {
			continue
		}
		needed, err := neededCost(ctx, lazy, query, oldest)
		if err != nil {
			return 0, err
		}
		isOverBudget := cost > 0 && cost+needed > m.db.opts.sizes.mergeStep
		if isOverBudget || len(step.Only) == maxTablesPerStep {
			break
		}

		cost += needed
		// Only lists the tables out of which this step moves the key.
		step.Only = append(step.Only, lazy.Line.Ref.ID)
		if needed > 0 {
			copied = append(copied, lazy.Line.Ref.ID)
		}
	}

	src := &newerSource{m.base.Select(hasID(copied...)).Source(query), oldest}
	retention := m.base.Select(hasID(step.Only...)).Retention(m.db.opts.now())
	return cost, m.write(ctx, table.Retained(src, retention), step)
}

// hasID returns a function that selects tables by their IDs.
func hasID(ids ...uint64) func(*manifest.TableLine) bool {
	return func(line *manifest.TableLine) bool { return slices.Contains(ids, line.Ref.ID) }
}

// neededCost returns the cost of reading the versions of one key in a table, from revision oldest
// on. key is a query that selects only that key.
func neededCost(ctx context.Context, lazy *view.LazyTable, key table.Query, oldest engine.Rev) (cost int64, err error) {
	if lazy.Line.MaxRev < oldest {
		return 0, nil
	}
	t, err := lazy.Open()
	if err != nil {
		return 0, err
	}
	key.KeysOnly = true
	err = table.Each(ctx, &newerSource{t.Iter(key), oldest}, func(v *table.Version) error {
		cost += costOf(v)
		return nil
	})
	return cost, err
}

// A newerSource yields the versions of one key from the newest down to revision oldest.
type newerSource struct {
	table.Source
	oldest engine.Rev
}

func (s *newerSource) Next() bool { return s.Source.Next() && s.Cur().Rev >= s.oldest }
