package manifest

import (
	"slices"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/table"
)

// This file has the changes that flushes, merges and trims make to a Manifest. Its tables, each
// described by a TableLine, are grouped into numbered runs, within which keys do not overlap.
//
// A merge moves the keys of some runs to a new run, in steps and in key order. A table whose first
// keys have moved stays in its old run, and TableLine.Lower is then the last key that has moved.
// Readers ignore the keys of the table up to that one.

// noneMoved is the TableLine.Lower of a table that still has all of its keys.
const noneMoved = ""

// ErrManifestReplaced says that another process changed MANIFEST during a flush or merge. Usually
// the lock on tables/ prevents that. Nothing is lost.
var ErrManifestReplaced = engine.Errorf(engine.ErrBusy, "another process changed the database")

// Flush adds the tables that have the log between two positions. bytes is the size of its records
// and of the tables they ingested.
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

// Reads reports whether a table is an input of the merge.
func (m *Merge) Reads(l *TableLine) bool { return slices.Contains(m.In, l.Run) }

// HasOneKey reports whether all versions of the table are of the same key.
func (l *TableLine) HasOneKey() bool { return l.First == l.Last }

// IsPartlyMoved reports whether a merge has moved some keys of the table to another one.
func (l *TableLine) IsPartlyMoved() bool { return l.Lower != noneMoved && l.Lower >= l.First }

// A MergeStep says which versions a step of a merge has moved, and where they are now.
type MergeStep struct {
	UpTo   string      // the keys up to and including this one have moved
	Only   []uint64    // if not nil, they have moved out of only these tables, and to a run of their own
	Tables []TableLine // the tables that have them now
}

// AdvanceMerge adds the tables of a step, and records that their keys have left the old runs. It removes the tables whose keys
// have all moved, and ends the merge if none is left. seen is the manifest from which the step was made.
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

// ReplaceTable puts tables with some of the versions of a table in its place. seen is the manifest from which they were
// made. A merge in progress is given up as soon as no table depends on it, because it would take space.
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

// TrimHistory removes old history from the manifest. seen is the manifest from which cut was
// computed. If another process has removed history since then, TrimHistory ignores cut.
func (m *Manifest) TrimHistory(seen *Manifest, cut HistoryCut) {
	if m.HistoryFrom == seen.HistoryFrom && cut.From > m.HistoryFrom {
		m.HistoryFrom, m.HistoryStamp = cut.From, cut.Stamp
		m.MarkTrimmed()
		m.HistoryBytes = max(m.HistoryBytes-cut.Bytes, 0) // a repair may have made records larger
		m.UpdateUpkeep(func(u *Upkeep) { u.Trimmed, u.Trimming = u.Trimmed+cut.Bytes, cut.More })
	}
	m.SetErasures(m.Erasures()) // a repair or an older release may have removed history too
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

// Differs compares a line of MANIFEST with its table. It returns how they differ, or "".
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
