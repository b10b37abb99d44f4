package changes

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/format"
	"kvsh/format/change"
	"kvsh/format/field"
)

const (
	// minFolded is how many keys must share a change before it is counted instead of being shown for each key.
	minFolded = 20

	// maxNamedKeys is how many keys are listed below a folded change.
	maxNamedKeys = 100

	// maxPendingBytes is roughly how many bytes of differences are held back to find the changes that they share.
	maxPendingBytes = 4 << 20
)

// Folding has what FoldedDiffRows needs to know about a comparison.
type Folding struct {
	ToSeeAll string // how to print the changes without folding them, such as "add --json"

	// CountCommonRows returns how many rows of a table both sides have. It may stop counting at limit.
	CountCommonRows func(t Table, limit int64) int64
}

// A foldingWriter shows people the differences of a diff. A change that many JSON objects share, such as a new status or
// column, gets one line at the end, followed by its keys:
//
//	~ 25 keys: status  open -> cancelled
//	      order100 order120 order140
type foldingWriter struct {
	s *session.Session
	o format.Options
	Folding

	pending      []pendingDifference
	pendingBytes int
	folded       []string            // the descriptions of the changes that are not shown, in the order of their first key
	keyCounts    map[string]int64    // how many keys had each of them
	keyNames     map[string][]string // the first of those keys, as they are printed
	tables       map[string]Table    // the table that has those keys
	renames      map[string]string   // maps the removal of a renamed field to its addition, and the other way round

	changedRows int64           // how many JSON objects differ
	movedRows   int64           // how many of them have their members in another order
	commonRows  map[Table]int64 // the results of CountCommonRows
}

type pendingDifference struct {
	history.Difference
	family  string
	changes []string          // see describeChanges
	cells   map[string]string // the value of each added or removed field, by the description of that change
}

func (w *foldingWriter) write(family string, d history.Difference) error {
	const overhead = 300 // of a difference in memory
	w.pendingBytes += overhead + len(d.Key)
	changes, cells := w.describeChanges(d)
	if len(changes) > 0 {
		w.changedRows++
		if hasMovedMembers(d.Old.Value, d.New.Value) {
			w.movedRows++
		}
	}
	for _, text := range changes {
		w.pendingBytes += len(text) + len(cells[text])
	}
	d = history.Difference{Key: strings.Clone(d.Key), Old: w.hold(d.Old), New: w.hold(d.New)}
	w.pending = append(w.pending, pendingDifference{d, family, changes, cells})
	if len(w.pending[0].changes) > 0 && w.pendingBytes < maxPendingBytes {
		return nil
	}
	return w.flush()
}

// hold returns a copy of an entry, which may be borrowed or nil.
func (w *foldingWriter) hold(e *engine.Entry) *engine.Entry {
	if e == nil {
		return nil
	}
	w.pendingBytes += len(e.Value)
	return &engine.Entry{Value: bytes.Clone(e.Value), Expires: e.Expires}
}

// describeChanges returns a text for each change of a JSON object, which is the same for all keys that share the change. It
// returns nil for any other difference.
func (w *foldingWriter) describeChanges(d history.Difference) (changes []string, cells map[string]string) {
	if !isObject(d.Old) || !isObject(d.New) || bytes.Equal(d.Old.Value, d.New.Value) {
		return nil, nil
	}
	view := change.View{Width: w.o.Width}
	cells = map[string]string{}
	for _, p := range view.Parts(w.o.Shown(d.Old.Value), w.o.Shown(d.New.Value)) {
		if p.Name == "" { // the values were compared as a whole
			return nil, nil
		}
		text := describePart(p)
		changes = append(changes, text)
		if p.Old == nil || p.New == nil {
			cells[text] = string(p.Old) + string(p.New)
		}
	}
	switch {
	case len(changes) > 0:
		return changes, cells
	case !slices.Equal(memberNames(d.Old.Value), memberNames(d.New.Value)):
		return []string{reordered}, nil
	}
	return []string{reformatted}, nil
}

func isObject(e *engine.Entry) bool { return e != nil && field.Parse(e.Value).Kind == field.Object }

func memberNames(object []byte) (names []string) {
	field.Members(object, func(name, _ []byte) { names = append(names, string(name)) })
	return names
}

// hasMovedMembers reports whether the names in two objects, at any depth, seem to differ only in their order.
func hasMovedMembers(a, b []byte) bool {
	a, b = appendNames(nil, a), appendNames(nil, b)
	return len(a) == len(b) && !bytes.Equal(a, b)
}

func appendNames(dst, object []byte) []byte {
	field.Members(object, func(name, value []byte) {
		dst = append(append(dst, name...), 0)
		if value[0] == '{' {
			dst = appendNames(dst, value)
		}
	})
	return dst
}

// These begin the descriptions of changes to the columns of a table.
const addedField, removedField, reordered, reformatted = "added field ", "removed field ", "fields reordered", "only reformatted"

// describePart returns "" for a change within an array, which is never folded, because an index does not name a column.
func describePart(p change.Part) string {
	isIndex := func(name string) bool { return strings.Trim(name, "0123456789") == "" }
	switch {
	case slices.ContainsFunc(strings.Split(p.Name, ".")[1:], isIndex):
		return ""
	case p.Old == nil:
		return addedField + p.Name
	case p.New == nil:
		return removedField + p.Name
	}
	plain := func(text string) string { return text }
	view := change.View{Removed: plain, Added: plain}
	text, _ := view.Inline(p, 0)
	return p.Name + "  " + text
}

// flush writes the pending differences, without the changes that many of them share or that were folded earlier.
func (w *foldingWriter) flush() error {
	counts := map[string]int{}
	for _, d := range w.pending {
		for _, text := range d.changes {
			counts[text]++
		}
	}
	w.findRenames()
	isFolded := func(text string) bool { return text != "" && (counts[text] >= minFolded || w.keyCounts[text] > 0) }
	for _, d := range w.pending {
		hidden := map[string]bool{}
		for _, text := range d.changes {
			if isFolded(text) {
				w.addKey(text, d.family, d.Key)
				otherHalf, isRename := w.renames[text]
				hidden[text] = !isRename || d.cells[text] == d.cells[otherHalf]
			}
		}
		isAllHidden := len(d.changes) > 0 && !slices.ContainsFunc(d.changes, func(text string) bool { return !hidden[text] })
		if isAllHidden && d.Old.Expires.Equal(d.New.Expires) {
			continue
		}
		isHidden := func(p change.Part) bool { return len(hidden) > 0 && hidden[describePart(p)] }
		lines := changeLinesWithout(&w.o, d.family, d.Difference, isHidden)
		if _, err := io.WriteString(w.s.Data, strings.Join(lines, "\n")+"\n"); err != nil {
			return err
		}
	}
	w.pending, w.pendingBytes = nil, 0
	return nil
}

// findRenames pairs removed fields with added ones, so that a cell which changes in a renamed column is not folded away. As Git
// does for files, it sees a rename if more than half of the content is the same. Empty cells do not count.
func (w *foldingWriter) findRenames() {
	type rename struct{ removed, added string }
	filledCells, sameCells := map[string]int{}, map[rename]int{}
	for _, d := range w.pending {
		added := map[string][]string{} // by value
		for _, text := range d.changes {
			if strings.HasPrefix(text, addedField) {
				added[d.cells[text]] = append(added[d.cells[text]], text)
			}
		}
		for _, text := range d.changes {
			cell := d.cells[text]
			if !strings.HasPrefix(text, removedField) || slices.Contains([]string{"", `""`, "null"}, cell) {
				continue
			}
			filledCells[text]++
			if candidates := added[cell]; len(candidates) > 0 {
				sameCells[rename{text, candidates[0]}]++
				added[cell] = candidates[1:]
			}
		}
	}
	for r, same := range sameCells {
		if 2*same > filledCells[r.removed] {
			w.renames[r.removed], w.renames[r.added] = r.added, r.removed
		}
	}
}

// addKey records that a key has the folded change that text describes.
func (w *foldingWriter) addKey(text, family, key string) {
	if w.keyCounts[text] == 0 {
		w.folded = append(w.folded, text)
		w.tables[text] = tableOf(family, key)
	} else if tableOf(family, key) != w.tables[text] {
		w.tables[text] = Table{family: family, isWholeFamily: true}
	}
	w.keyCounts[text]++
	if w.keyCounts[text] <= maxNamedKeys {
		w.keyNames[text] = append(w.keyNames[text], session.KeyName(format.Safe(family), key))
	}
}

func (w *foldingWriter) end() error {
	if err := w.flush(); err != nil || len(w.folded) == 0 {
		return err
	}
	for _, text := range w.folded {
		for _, line := range append([]string{w.heading(text)}, w.listKeys(text)...) {
			if _, err := fmt.Fprintln(w.s.Data, strings.Join(format.Wrap(line, w.o.Width), "\n")); err != nil {
				return err
			}
		}
	}
	w.s.Tell(notice.Tip("to see the changes of every key, " + w.ToSeeAll))
	return nil
}

// isInEveryRow reports whether a folded change is to the columns of a whole table.
func (w *foldingWriter) isInEveryRow(text string) bool {
	rows := w.keyCounts[text]
	if text == reordered || text == reformatted {
		rows = max(rows, w.movedRows) // a row that also has a new value is not among the keys of these changes
	} else if !strings.HasPrefix(text, addedField) && !strings.HasPrefix(text, removedField) {
		return false
	}
	return rows >= w.rowsOf(w.tables[text])
}

// rowsOf returns how many rows of a table both sides have. The count is exact only up to the number of changed rows.
func (w *foldingWriter) rowsOf(t Table) int64 {
	if w.commonRows[t] == 0 {
		w.commonRows[t] = w.CountCommonRows(t, w.changedRows+1)
	}
	return w.commonRows[t]
}

// heading describes a folded change. If the change is to a whole table and there are other tables, it says which one.
func (w *foldingWriter) heading(text string) string {
	heading := "~ " + format.HumanPlural(w.keyCounts[text], "key") + ": " + text
	t := w.tables[text]
	if t.namespace != "" && w.isInEveryRow(text) && w.rowsOf(Table{family: t.family, isWholeFamily: true}) > w.rowsOf(t) {
		heading += " (in " + session.KeyName(format.Safe(t.family), t.namespace+"*") + ")"
	}
	return heading
}

// listKeys returns the lines that name the first keys of a folded change. A change to the columns of all rows needs none.
func (w *foldingWriter) listKeys(text string) []string {
	if w.isInEveryRow(text) {
		return nil
	}
	const mailWidth = 80
	names := w.keyNames[text]
	list := keyLines{width: cmp.Or(w.o.Width, mailWidth), lines: []string{continuation + names[0]}}
	for _, name := range names[1:] {
		list.add(" " + name)
	}
	if more := w.keyCounts[text] - maxNamedKeys; more > 0 {
		return append(list.lines, continuation+"… "+format.HumanCount(more)+" more; to see them, "+w.ToSeeAll)
	}
	return list.lines
}
