package report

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

// A foldingWriter shows people the differences of a diff. A change that many JSON objects share, such as a new column of a
// table, gets one line at the end, followed by its keys:
//
//	~ 503 keys: added field Founded
//	      A AAL AAPL ABBV ABNB
type foldingWriter struct {
	s        *session.Session
	o        format.Options
	toSeeAll string // the flag or command that prints the changes without folding them

	pending      []pendingDifference
	pendingBytes int
	folded       []string            // the descriptions of the changes that are not shown, in the order of their first key
	keyCounts    map[string]int64    // how many keys had each of them
	keyNames     map[string][]string // the first of those keys, as they are printed
}

type pendingDifference struct {
	history.Difference
	family  string
	changes []string          // see describeChanges
	renames map[string]string // see describeRenames
}

func (w *foldingWriter) write(family string, d history.Difference) error {
	const overhead = 300 // of a difference in memory
	w.pendingBytes += overhead + len(d.Key)
	changes, renames := w.describeChanges(d)
	for _, text := range changes {
		w.pendingBytes += len(text)
	}
	d = history.Difference{Key: strings.Clone(d.Key), Old: w.hold(d.Old), New: w.hold(d.New)}
	w.pending = append(w.pending, pendingDifference{d, family, changes, renames})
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
func (w *foldingWriter) describeChanges(d history.Difference) (changes []string, renames map[string]string) {
	if !isObject(d.Old) || !isObject(d.New) || bytes.Equal(d.Old.Value, d.New.Value) {
		return nil, nil
	}
	view := change.View{Width: w.o.Width}
	parts := view.Parts(d.Old.Value, d.New.Value)
	renames = describeRenames(parts)
	for _, p := range parts {
		switch {
		case p.Name == "": // the values were compared as a whole
			return nil, nil
		case renames[p.Name] == "":
			changes = append(changes, describePart(p))
		case p.New == nil: // a rename counts once
			changes = append(changes, renames[p.Name])
		}
	}
	switch {
	case len(changes) > 0:
		return changes, renames
	case !slices.Equal(memberNames(d.Old.Value), memberNames(d.New.Value)):
		return []string{"fields reordered"}, nil
	}
	return []string{"only reformatted"}, nil
}

func isObject(e *engine.Entry) bool { return e != nil && field.Parse(e.Value).Kind == field.Object }

func memberNames(object []byte) (names []string) {
	field.Members(object, func(name, _ []byte) { names = append(names, string(name)) })
	return names
}

// describeRenames pairs each removed field with an added field that has the same value, and describes the pair under both names.
// A cell that changes while its column is renamed has no such partner, so it is not folded with the other cells.
func describeRenames(parts []change.Part) map[string]string {
	added := map[string][]string{} // the names of the added fields, by value
	for _, p := range parts {
		if p.Old == nil && describePart(p) != "" {
			added[string(p.New)] = append(added[string(p.New)], p.Name)
		}
	}
	renames := map[string]string{}
	for _, p := range parts {
		names := added[string(p.Old)]
		if p.New == nil && len(names) > 0 && describePart(p) != "" {
			text := "renamed field " + p.Name + " to " + names[0]
			renames[p.Name], renames[names[0]] = text, text
			added[string(p.Old)] = names[1:]
		}
	}
	return renames
}

// describePart returns "" for a change within an array, which is never folded, because an index does not name a column.
func describePart(p change.Part) string {
	isIndex := func(name string) bool { return strings.Trim(name, "0123456789") == "" }
	switch {
	case slices.ContainsFunc(strings.Split(p.Name, ".")[1:], isIndex):
		return ""
	case p.Old == nil:
		return "added field " + p.Name
	case p.New == nil:
		return "removed field " + p.Name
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
	isFolded := func(text string) bool { return text != "" && (counts[text] >= minFolded || w.keyCounts[text] > 0) }
	for _, d := range w.pending {
		hidden := 0
		for _, text := range d.changes {
			if isFolded(text) {
				w.addKey(text, d.family, d.Key)
				hidden++
			}
		}
		if hidden > 0 && hidden == len(d.changes) && d.Old.Expires.Equal(d.New.Expires) {
			continue
		}
		isHidden := func(p change.Part) bool { return hidden > 0 && isFolded(cmp.Or(d.renames[p.Name], describePart(p))) }
		lines := changeLinesWithout(&w.o, d.family, d.Difference, isHidden)
		if _, err := io.WriteString(w.s.Data, strings.Join(lines, "\n")+"\n"); err != nil {
			return err
		}
	}
	w.pending, w.pendingBytes = nil, 0
	return nil
}

// addKey records that a key has the folded change that text describes.
func (w *foldingWriter) addKey(text, family, key string) {
	if w.keyCounts[text] == 0 {
		w.folded = append(w.folded, text)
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
		heading := "~ " + format.HumanPlural(w.keyCounts[text], "key") + ": " + text
		for _, line := range append([]string{heading}, w.listKeys(text)...) {
			if _, err := fmt.Fprintln(w.s.Data, strings.Join(format.Wrap(line, w.o.Width), "\n")); err != nil {
				return err
			}
		}
	}
	w.s.Tell(notice.Tip(w.toSeeAll + " lists the changes of every key"))
	return nil
}

// listKeys returns the lines that name the first keys of a folded change.
func (w *foldingWriter) listKeys(text string) []string {
	const mailWidth = 78 // as RFC 5322 recommends
	names := w.keyNames[text]
	list := keyLines{width: cmp.Or(w.o.Width, mailWidth), lines: []string{continuation + names[0]}}
	for _, name := range names[1:] {
		list.add(" " + name)
	}
	if more := w.keyCounts[text] - maxNamedKeys; more > 0 {
		return append(list.lines, continuation+"… "+format.HumanCount(more)+" more: "+w.toSeeAll+" shows all")
	}
	return list.lines
}
