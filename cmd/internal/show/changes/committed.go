package changes

import (
	"context"
	"fmt"
	"strings"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/engine"
	"kvsh/engine/history"
)

// The log of a local database stores only the new value of each write. To show a write as a change,
// such as "set tea 3 -> 4", the functions here look up the version that it replaced in the history.

// EachCommitted calls f with each change of a revision. Unlike a diff of two revisions, it omits the keys that have only expired.
func EachCommitted(ctx context.Context, store dbconn.Reader, rev engine.Rev, f func(family string, d history.Difference) error) error {
	return store.View(ctx, func(tx engine.Tx) error {
		past, ok := tx.(history.Tx)
		if !ok {
			return engine.ErrUnsupported
		}
		return past.ChangedKeys(rev-1, rev, func(family, key string) (bool, error) {
			written, err := past.VersionAt(family, key, rev)
			if err != nil {
				return false, err
			}
			d := history.Difference{Key: key}
			if !written.Deleted {
				d.New = &written
			}
			if d.Old, err = replacedEntry(past, family, key, rev, written.Stamp.Time()); err != nil {
				return false, err
			}
			return true, f(family, d)
		})
	})
}

// replacedEntry returns the entry that a key had just before revision rev, or nil if the key did
// not exist. committed is the time of that revision, which decides whether the entry had expired.
func replacedEntry(past history.Tx, family, key string, rev engine.Rev, committed time.Time) (*engine.Entry, error) {
	old, err := past.VersionAt(family, key, rev-1)
	if err != nil {
		return nil, err
	}
	return Replaced(&old, committed), nil
}

// These constants limit the time and the lines that log spends on one key. They do not apply if the
// user has asked for one transaction alone.
const (
	maxComparedBytes = 64 << 10 // a larger value is not compared
	maxLinesPerKey   = 10
)

// changeText returns the write e of transaction r as text for people. If e has replaced another
// value, the text normally shows the difference as diff does.
func (w *CommitWriter) changeText(ctx context.Context, r record, e *engine.Write) string {
	showsAll := w.showsAllChanges()
	isCompared := func(value []byte) bool { return showsAll || len(value) <= maxComparedBytes }

	// Find the replaced entry. old stays nil if there is nothing to compare.
	var old *engine.Entry
	switch {
	case e.Delete || !isCompared(e.Value):
	case r.onServer != nil:
		previous := r.onServer.Replaced(e.Family, e.Key)
		old = Replaced(&previous, r.Stamp.Time())
	case w.store != nil:
		// Without the earlier value, which the history may have lost, the log can still show the new one.
		_ = w.store.View(ctx, func(tx engine.Tx) (err error) {
			if past, ok := tx.(history.Tx); ok {
				old, err = replacedEntry(past, e.Family, e.Key, r.Rev, r.Stamp.Time())
			}
			return err
		})
	}
	if old == nil || !isCompared(old.Value) || string(old.Value) == string(e.Value) {
		return w.changeLine(e)
	}

	// Reuse the layout of diff, but with "set" in place of its "~". Indent the other lines to
	// match.
	const lead, diffLead = "  set ", "~ "
	indent := strings.Repeat(" ", len(lead)-len(diffLead))
	narrow := w.output
	if narrow.Width > 0 {
		narrow.Width = max(narrow.Width-len(indent), 1)
	}

	written := e.Entry()
	lines := ChangeLines(&narrow, e.Family, history.Difference{Key: e.Key, Old: old, New: &written})
	// Do not cut off a single line, because the note that replaces it would take a line too.
	if more := len(lines) - maxLinesPerKey; more > 1 && !showsAll {
		lines = append(lines[:maxLinesPerKey], fmt.Sprintf("    … %d more lines%s", more, w.showAllHint(r.Rev)))
	}
	text := strings.TrimPrefix(strings.Join(lines, "\n"+indent), diffLead)
	return "  " + terminal.Paint(&w.output, terminal.Green, "set") + " " + text
}
