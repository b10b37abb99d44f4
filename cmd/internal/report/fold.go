package report

import (
	"bytes"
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

	// maxPendingBytes is roughly how many bytes of differences are held back to find the changes that they share.
	maxPendingBytes = 4 << 20
)

// A foldingWriter shows people the differences of a diff. A change that many JSON objects share, such as a new column of a
// table, gets one line at the end:
//
//	~ 503 keys: added field Founded
type foldingWriter struct {
	s *session.Session
	o format.Options

	pending      []pendingDifference
	pendingBytes int
	folded       []string         // the descriptions of the changes that are not shown, in the order of their first key
	foldedKeys   map[string]int64 // how many keys had each of them
}

type pendingDifference struct {
	history.Difference
	family  string
	changes []string // see describeChanges
}

func (w *foldingWriter) write(family string, d history.Difference) error {
	const overhead = 300 // of a difference in memory
	w.pendingBytes += overhead + len(d.Key)
	changes := w.describeChanges(d)
	for _, text := range changes {
		w.pendingBytes += len(text)
	}
	d = history.Difference{Key: strings.Clone(d.Key), Old: w.hold(d.Old), New: w.hold(d.New)}
	w.pending = append(w.pending, pendingDifference{d, family, changes})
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
func (w *foldingWriter) describeChanges(d history.Difference) (changes []string) {
	if !isObject(d.Old) || !isObject(d.New) || bytes.Equal(d.Old.Value, d.New.Value) {
		return nil
	}
	view := change.View{Width: w.o.Width}
	for _, p := range view.Parts(d.Old.Value, d.New.Value) {
		if p.Name == "" { // the values were compared as a whole
			return nil
		}
		changes = append(changes, describePart(p))
	}
	switch {
	case len(changes) > 0:
		return changes
	case !slices.Equal(memberNames(d.Old.Value), memberNames(d.New.Value)):
		return []string{"fields reordered"}
	}
	return []string{"only reformatted"}
}

func isObject(e *engine.Entry) bool { return e != nil && field.Parse(e.Value).Kind == field.Object }

func memberNames(object []byte) (names []string) {
	field.Members(object, func(name, _ []byte) { names = append(names, string(name)) })
	return names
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
	isFolded := func(text string) bool { return text != "" && (counts[text] >= minFolded || w.foldedKeys[text] > 0) }
	for _, d := range w.pending {
		hidden := 0
		for _, text := range d.changes {
			if isFolded(text) {
				w.count(text)
				hidden++
			}
		}
		if hidden > 0 && hidden == len(d.changes) && d.Old.Expires.Equal(d.New.Expires) {
			continue
		}
		isHidden := func(p change.Part) bool { return hidden > 0 && isFolded(describePart(p)) }
		lines := changeLinesWithout(&w.o, d.family, d.Difference, isHidden)
		if _, err := io.WriteString(w.s.Data, strings.Join(lines, "\n")+"\n"); err != nil {
			return err
		}
	}
	w.pending, w.pendingBytes = nil, 0
	return nil
}

func (w *foldingWriter) count(text string) {
	if w.foldedKeys == nil {
		w.foldedKeys = map[string]int64{}
	}
	if w.foldedKeys[text] == 0 {
		w.folded = append(w.folded, text)
	}
	w.foldedKeys[text]++
}

func (w *foldingWriter) end() error {
	if err := w.flush(); err != nil || len(w.folded) == 0 {
		return err
	}
	for _, text := range w.folded {
		line := "~ " + format.HumanPlural(w.foldedKeys[text], "key") + ": " + text
		if _, err := fmt.Fprintln(w.s.Data, strings.Join(format.Wrap(line, w.o.Width), "\n")); err != nil {
			return err
		}
	}
	w.s.Tell(notice.Tip("--json lists the changes of every key"))
	return nil
}
