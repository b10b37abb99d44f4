package changes

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"strings"

	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/format"
	"kvsh/format/change"
)

const (
	// minFolded is how many keys must share a change before it is counted instead of being shown
	// for each key.
	minFolded = 20

	// maxNamedKeys is how many keys are listed below a folded change.
	maxNamedKeys = 100

	// maxPendingBytes is roughly how many bytes of differences are held back to find the changes
	// that they share.
	maxPendingBytes = 4 << 20

	// pendingOverhead estimates the bytes that a pending difference needs apart from its texts.
	pendingOverhead = 300

	// defaultListWidth is the width of a list of keys if the output has no width, as in a mail.
	defaultListWidth = 80
)

// Folding describes a comparison to FoldedDiffRows.
type Folding struct {
	ToSeeAll string // how to print the changes without folding them, such as "add --json"

	// CountCommonRows returns how many rows of a table both sides have. It may stop counting at
	// limit.
	CountCommonRows func(t Table, limit int64) int64
}

// A foldingWriter shows people the differences of a diff. A change that many JSON objects share,
// such as a new status or column, gets one line at the end, followed by its keys:
//
//	~ 25 keys: status  open -> cancelled
//	      order100 order120 order140
//
// Such a change is called folded. The JSON objects are regarded as the rows of a Table.
//
// A diff can be of any size, so the writer works in batches. write holds differences back, up to
// maxPendingBytes. flush folds the changes that minFolded keys of the batch share, and prints the
// rest of each difference. end prints the folds.
type foldingWriter struct {
	s      *session.Session
	output format.Options
	Folding

	// Differences are held back until flush can see which changes they share.
	pending      []pendingDifference
	pendingBytes int

	// folds has the folded changes in the order of their first keys, and foldOf indexes them.
	folds  []*fold
	foldOf map[rowChange]*fold

	// renames maps the removal of a renamed field to its addition, and the other way round.
	renames map[rowChange]rowChange

	changedRows int64           // how many JSON objects differ
	movedRows   int64           // how many of them have their members in another order
	commonRows  map[Table]int64 // a cache for CountCommonRows
}

// A pendingDifference is the difference of a key that has not been written yet.
type pendingDifference struct {
	history.Difference
	family string
	row    rowDiff
}

// A fold is a folded change with the keys that share it.
type fold struct {
	change   rowChange
	table    Table // the table of its keys, or a whole family if they are in several
	keyCount int64
	keyNames []string // the first maxNamedKeys keys, as they are printed
}

func newFoldingWriter(s *session.Session, output format.Options, f Folding) *foldingWriter {
	return &foldingWriter{
		s:          s,
		output:     output,
		Folding:    f,
		foldOf:     map[rowChange]*fold{},
		renames:    map[rowChange]rowChange{},
		commonRows: map[Table]int64{},
	}
}

// write queues a difference. Only a changed row can be folded, so other differences are written at
// once, unless a changed row is waiting before them. That keeps the keys in order.
func (w *foldingWriter) write(family string, d history.Difference) error {
	row := compareRows(&w.output, d)
	if row.hasChanges() {
		w.changedRows++
		if hasMovedMembers(d.Old.Value, d.New.Value) {
			w.movedRows++
		}
	}

	held := history.Difference{Key: strings.Clone(d.Key), Old: cloneEntry(d.Old), New: cloneEntry(d.New)}
	pending := pendingDifference{Difference: held, family: family, row: row}
	w.pending = append(w.pending, pending)
	w.pendingBytes += pending.size()

	isRowWaiting := w.pending[0].row.hasChanges()
	if isRowWaiting && w.pendingBytes < maxPendingBytes {
		return nil
	}
	return w.flush()
}

// cloneEntry copies the value and the expiry of an entry, which may be borrowed or nil.
func cloneEntry(e *engine.Entry) *engine.Entry {
	if e == nil {
		return nil
	}
	return &engine.Entry{Value: bytes.Clone(e.Value), Expires: e.Expires}
}

// size estimates how many bytes of memory d holds.
func (d *pendingDifference) size() int {
	size := pendingOverhead + len(d.Key)
	if d.Old != nil {
		size += len(d.Old.Value)
	}
	if d.New != nil {
		size += len(d.New.Value)
	}
	for _, c := range d.row.changes {
		size += len(c.text) + len(d.row.cells[c])
	}
	return size
}

// flush writes the pending differences. It folds the changes that many of them share, and the
// changes that an earlier flush has folded.
func (w *foldingWriter) flush() error {
	counts := map[rowChange]int{}
	for _, d := range w.pending {
		for _, c := range d.row.changes {
			counts[c]++
		}
	}
	for _, r := range findRenames(w.pending) {
		w.renames[r.removal] = r.addition
		w.renames[r.addition] = r.removal
	}

	for _, d := range w.pending {
		for _, c := range d.row.changes {
			isCommon := c.kind != arrayChanged && counts[c] >= minFolded
			if isCommon || w.isFolded(c) {
				w.addToFold(c, d.family, d.Key)
			}
		}
		if err := w.writeUnfolded(d); err != nil {
			return err
		}
	}

	w.pending, w.pendingBytes = nil, 0
	return nil
}

func (w *foldingWriter) isFolded(c rowChange) bool { return w.foldOf[c] != nil }

// addToFold adds a key to the fold of a change, which it creates if necessary.
func (w *foldingWriter) addToFold(c rowChange, family, key string) {
	table := tableOf(family, key)
	f, ok := w.foldOf[c]
	if !ok {
		f = &fold{change: c, table: table}
		w.foldOf[c] = f
		w.folds = append(w.folds, f)
	}

	if table != f.table {
		f.table = Table{family: family, isWholeFamily: true}
	}
	f.keyCount++
	if f.keyCount <= maxNamedKeys {
		f.keyNames = append(f.keyNames, session.KeyName(format.Safe(family), key))
	}
}

// writeUnfolded writes the parts of a difference that no fold describes, if there are any.
func (w *foldingWriter) writeUnfolded(d pendingDifference) error {
	hidden := map[rowChange]bool{}
	isAllHidden := d.row.hasChanges()
	for _, c := range d.row.changes {
		if w.isFolded(c) && !w.isRenameWithNewValue(d.row, c) {
			hidden[c] = true
		} else {
			isAllHidden = false
		}
	}
	// A new expiry is never folded, so it still needs a line.
	if isAllHidden && d.Old.Expires.Equal(d.New.Expires) {
		return nil
	}

	isHidden := func(p change.Part) bool { return len(hidden) > 0 && hidden[changeOfPart(p)] }
	lines := changeLinesWithout(&w.output, d.family, d.Difference, isHidden)
	_, err := io.WriteString(w.s.Data, strings.Join(lines, "\n")+"\n")
	return err
}

// isRenameWithNewValue reports whether c is one half of a rename, and the value of the field has
// also changed in this row. Hiding c would hide the new value.
func (w *foldingWriter) isRenameWithNewValue(row rowDiff, c rowChange) bool {
	otherHalf, isRename := w.renames[c]
	return isRename && row.cells[c] != row.cells[otherHalf]
}

// end writes the remaining differences, and then the folds.
func (w *foldingWriter) end() error {
	if err := w.flush(); err != nil {
		return err
	}
	if len(w.folds) == 0 {
		return nil
	}

	for _, f := range w.folds {
		lines := append([]string{w.heading(f)}, w.listKeys(f)...)
		for _, line := range lines {
			wrapped := strings.Join(format.Wrap(line, w.output.Width), "\n")
			if _, err := fmt.Fprintln(w.s.Data, wrapped); err != nil {
				return err
			}
		}
	}
	w.s.Tell(notice.Tip("to see the changes of every key, " + w.ToSeeAll))
	return nil
}

// heading returns the first line of a fold. If the fold changes a whole table and there are other
// tables, the line names the table:
//
//	~ 25 keys: added field tax (in "order:*")
func (w *foldingWriter) heading(f *fold) string {
	heading := "~ " + format.HumanPlural(f.keyCount, "key") + ": " + f.change.text
	if f.table.namespace == "" || !w.changesWholeTable(f) {
		return heading
	}

	wholeFamily := Table{family: f.table.family, isWholeFamily: true}
	hasOtherTables := w.rowsOf(wholeFamily) > w.rowsOf(f.table)
	if hasOtherTables {
		heading += " (in " + session.KeyName(format.Safe(f.table.family), f.table.namespace+"*") + ")"
	}
	return heading
}

// listKeys returns the lines that name the first keys of a fold. A change to a whole table needs
// none.
func (w *foldingWriter) listKeys(f *fold) []string {
	if w.changesWholeTable(f) {
		return nil
	}

	list := keyLines{width: cmp.Or(w.output.Width, defaultListWidth), lines: []string{continuation + f.keyNames[0]}}
	for _, name := range f.keyNames[1:] {
		list.add(" " + name)
	}

	unnamed := f.keyCount - maxNamedKeys
	if unnamed > 0 {
		return append(list.lines, continuation+"… "+format.HumanCount(unnamed)+" more; to see them, "+w.ToSeeAll)
	}
	return list.lines
}

// changesWholeTable reports whether a fold changes the columns or the format of every row of its
// table.
func (w *foldingWriter) changesWholeTable(f *fold) bool {
	switch f.change.kind {
	case fieldAdded, fieldRemoved:
		return f.keyCount >= w.rowsOf(f.table)
	case layoutChanged:
		// A reordered row that also has a new value is not in this fold, but counts in movedRows.
		return max(f.keyCount, w.movedRows) >= w.rowsOf(f.table)
	}
	return false
}

// rowsOf returns how many rows of a table both sides have. It stops counting just above the number
// of changed rows, which is enough to tell whether a fold covers the table.
func (w *foldingWriter) rowsOf(t Table) int64 {
	if w.commonRows[t] == 0 {
		w.commonRows[t] = w.CountCommonRows(t, w.changedRows+1)
	}
	return w.commonRows[t]
}
