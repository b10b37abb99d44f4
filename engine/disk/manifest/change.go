package manifest

import (
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
)

// This file has the changes that maintenance makes to a Manifest: a flush adds tables, a merge
// rewrites them, and a trim deletes old history. The tables, each described by a TableLine, are
// grouped into numbered runs, within which keys do not overlap.
//
// A merge moves the keys of some runs to a new run, in steps and in key order. A table whose first
// keys have moved stays in its old run, and TableLine.Lower is then the last key that has moved.
// Readers ignore the table's keys up to and including Lower. This step merges runs 1 and 2 into run
// 3, up to the key m:
//
//	run  before          after
//	1    [a..f] [g..t]   [g..t], Lower m
//	2    [c..z]          [c..z], Lower m
//	3                    [a..m]
//
// The tables are written before the write lock is taken, so each change checks that the manifest on
// which the work was based still applies.

// noneMoved is the TableLine.Lower of a table that still has all of its keys.
const noneMoved = ""

// ErrManifestReplaced says that another process changed MANIFEST during a flush or merge. Usually
// the lock on tables/ prevents that. Nothing is lost.
var ErrManifestReplaced = engine.Errorf(engine.ErrBusy, "another process changed the database")

// Flush records a flush of the log records after from and up to end, and adds the tables that hold
// them. bytes is the size of those records and of the tables that they ingested. Flush returns
// ErrManifestReplaced if the last flushed revision is no longer from.Rev.
func (m *Manifest) Flush(from, end log.Position, bytes int64, tables []TableLine) error {
	if m.Flushed.Rev != from.Rev {
		return ErrManifestReplaced
	}
	m.Flushed = log.Position{Rev: end.Rev, Sum: end.Sum, NoSum: end.NoSum, Stamp: end.Stamp}
	m.HistoryBytes += bytes

	// The tables of one import form a run, and so do the tables with all other records. The field As
	// tells them apart: it names the commit that has ingested a table, and is zero for the others.
	var run uint64
	for i, t := range tables {
		beginsRun := i == 0 || t.As != tables[i-1].As
		if beginsRun {
			run = m.NextRun()
		}
		t.Run = run
		m.Tables = append(m.Tables, t)
	}
	return nil
}

// NextRun returns a number for a new run.
func (m *Manifest) NextRun() uint64 {
	next := uint64(1)
	for i := range m.Tables {
		next = max(next, m.Tables[i].Run+1)
	}
	if m.Merge != nil {
		next = max(next, m.Merge.Out+1)
	}
	return next
}

// Runs returns the tables of each run.
func (m *Manifest) Runs() map[uint64][]*TableLine {
	runs := make(map[uint64][]*TableLine)
	for i := range m.Tables {
		runs[m.Tables[i].Run] = append(runs[m.Tables[i].Run], &m.Tables[i])
	}
	return runs
}

// Reads reports whether a table is in one of the input runs of the merge.
func (m *Merge) Reads(l *TableLine) bool { return slices.Contains(m.In, l.Run) }

// HasOneKey reports whether all versions in the table belong to the same key.
func (l *TableLine) HasOneKey() bool { return l.First == l.Last }

// IsPartlyMoved reports whether a merge has moved some keys of the table to another one.
func (l *TableLine) IsPartlyMoved() bool { return l.Lower != noneMoved && l.Lower >= l.First }

// A MergeStep says which versions a step of a merge has moved, and where they are now.
type MergeStep struct {
	UpTo string // the keys up to and including this one have moved

	// Only is nil for an ordinary step. A key with too many versions for one step moves out of a
	// few tables at a time. Such a step lists their IDs here, and its output gets a run of its own.
	Only []uint64

	// Tables are the output of the step.
	Tables []TableLine
}

// AdvanceMerge adds the tables of a step, and records that their keys have left the old runs. It
// removes the tables whose keys have all moved, and ends the merge if no input table is left. seen
// is the manifest on which the step was based. If its tables have changed since, other than by a
// flush, AdvanceMerge returns ErrManifestReplaced.
func (m *Manifest) AdvanceMerge(seen *Manifest, merge *Merge, step MergeStep) error {
	if m.Flushed.Rev < seen.Flushed.Rev || !sameMerge(m, seen) {
		return ErrManifestReplaced
	}

	m.Merge = merge
	run, upTo := merge.Out, step.UpTo
	if step.Only != nil {
		run = m.NextRun()
	}
	isSource := func(t *TableLine) bool {
		return merge.Reads(t) && t.First <= upTo && (step.Only == nil || slices.Contains(step.Only, t.Ref.ID))
	}

	// Drop the input tables that the step has finished, and advance Lower in its other inputs.
	m.Tables = slices.DeleteFunc(m.Tables, func(t TableLine) bool { return isSource(&t) && t.Last <= upTo })
	for i := range m.Tables {
		if isSource(&m.Tables[i]) {
			m.Tables[i].Lower = upTo
		}
	}

	for _, t := range step.Tables {
		t.Run, t.Lower = run, noneMoved
		m.Tables = append(m.Tables, t)
	}
	if !slices.ContainsFunc(m.Tables, func(t TableLine) bool { return merge.Reads(&t) }) {
		m.Merge = nil
	}
	return nil
}

// ReplaceTable replaces the table with the given ID by tables that hold a subset of its versions,
// in the same run. seen is the manifest on which they were based.
//
// It also abandons a merge in progress as soon as no table is partly moved, because continuing the
// merge would take disk space.
func (m *Manifest) ReplaceTable(seen *Manifest, id uint64, tables []TableLine) error {
	i := slices.IndexFunc(m.Tables, func(t TableLine) bool { return t.Ref.ID == id })
	if i < 0 || !sameMerge(m, seen) {
		return ErrManifestReplaced
	}
	run := m.Tables[i].Run
	m.Tables = slices.Replace(m.Tables, i, i+1, tables...)
	for j := range tables {
		m.Tables[i+j].Run = run
	}
	if !slices.ContainsFunc(m.Tables, func(t TableLine) bool { return t.IsPartlyMoved() }) {
		m.Merge = nil
	}
	return nil
}

// sameMerge reports whether no other merge has changed the tables since seen. Flushes may add
// tables meanwhile.
func sameMerge(m, seen *Manifest) bool {
	if (m.Merge == nil) != (seen.Merge == nil) {
		return false
	}
	for _, was := range seen.Tables {
		if !slices.ContainsFunc(m.Tables, func(t TableLine) bool {
			return t.Ref.ID == was.Ref.ID && t.Run == was.Run && t.Lower == was.Lower
		}) {
			return false
		}
	}
	return true
}

// A HistoryCut is the point up to which old history is to be deleted.
type HistoryCut struct {
	From  engine.Rev   // the first revision to keep
	Stamp engine.Stamp // of the revision before From
	Bytes int64        // size of the deleted records and tables
	More  bool         // the search was ended early, and later records may be ready to be deleted too
}

// TrimHistory advances the start of the kept history to cut. It changes only the manifest, and
// deletes no file. seen is the manifest from which cut was computed. If another process has removed
// history since then, TrimHistory ignores cut.
func (m *Manifest) TrimHistory(seen *Manifest, cut HistoryCut) {
	if m.HistoryFrom == seen.HistoryFrom && cut.From > m.HistoryFrom {
		m.HistoryFrom, m.HistoryStamp = cut.From, cut.Stamp
		m.MarkTrimmed()
		// The difference can be negative, because a repair may have made records larger.
		m.HistoryBytes = max(m.HistoryBytes-cut.Bytes, 0)
		m.UpdateUpkeep(func(u *Upkeep) { u.Trimmed, u.Trimming = u.Trimmed+cut.Bytes, cut.More })
	}

	// Storing the erasures again drops those that lie before the kept history. Do that even if cut
	// was ignored, because a repair may have removed history too.
	m.SetErasures(m.Erasures())
}

// Set changes a setting. An empty value removes it.
func (m *Manifest) Set(name, value string) {
	m.Settings = slices.DeleteFunc(m.Settings, func(s Setting) bool { return s.Name == name })
	if value != "" {
		m.Settings = append(m.Settings, Setting{name, value})
	}
}

// TableEntries returns the number of versions in all tables.
func (m *Manifest) TableEntries() (n int64) {
	for i := range m.Tables {
		n += m.Tables[i].Ref.Entries
	}
	return n
}

// Differs checks a line of the manifest man against i, the metadata in the table file. It returns a
// description of the first mismatch, or "" if there is none.
func (l *TableLine) Differs(i *table.Info, man *Manifest) string {
	switch {
	case i.Database != man.Ident.ID:
		return "the table belongs to another database"
	case l.MaxRev > man.Flushed.Rev:
		return "the table has revisions that are newer than the tables should have"
	case l.Ref.Entries != int64(i.Entries), l.First != string(i.First), l.Last != string(i.Last),
		l.MinRev != i.MinRev, l.MaxRev != i.MaxRev:
		return "the line does not match the table"
	}
	return ""
}
