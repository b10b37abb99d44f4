package changes

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/disk/view"
	"kvsh/format"
)

// log --oneline describes each transaction in one line, without values:
//
//	3  2026-12-25 09:25:02  ada  import stock.csv -> set 30 keys
//	2  2026-12-25 09:19:40  ada  del a, set c d (tidy up)
//	1  2026-12-25 09:12:17  ada  set a b
//
// A summary counts the sets and the deletes of a transaction, and subject names their first few
// keys if these fit on the line. The session.Outline of a bulk write says more than its first keys,
// so it comes first, and the summary gets only the room that is left.
//
// A large transaction, such as an import, is the hard case. Its changes are in table files, and the
// log has only their number (record.Imported). Reading them can be slow or fail, so an overview may
// have that number and no summary.

// A tally counts changes, and names their first keys.
type tally struct {
	count int64
	names []string // at most session.MaxNames
}

func (t *tally) add(e *engine.Write) {
	t.count++
	if t.count <= session.MaxNames {
		t.names = append(t.names, session.KeyName(e.Family, e.Key))
	}
}

// describe returns an operation with the names of up to maxNames keys, as in "del a b and 3 more".
// If maxNames is 0, it only counts the keys.
func (t *tally) describe(op string, maxNames int) string {
	names := t.names[:min(maxNames, len(t.names))]
	more := t.count - int64(len(names))
	switch {
	case len(names) == 0:
		return op + " " + format.Plural(more, "key")
	case more > 0:
		return fmt.Sprintf("%s %s and %d more", op, strings.Join(names, " "), more)
	}
	return op + " " + strings.Join(names, " ")
}

// A summary describes the selected changes of a transaction.
type summary struct{ all, set, deleted tally }

// describe says what happened, with the names of up to maxNames keys for each operation. Deletes
// come first, so that a narrow screen does not hide them.
func (sum *summary) describe(maxNames int) string {
	var parts []string
	if sum.deleted.count > 0 {
		parts = append(parts, sum.deleted.describe(OpName(true), maxNames))
	}
	if sum.set.count > 0 {
		parts = append(parts, sum.set.describe(OpName(false), maxNames))
	}
	return strings.Join(parts, ", ")
}

func (sum *summary) add(e *engine.Write) {
	sum.all.add(e)
	if e.Delete {
		sum.deleted.add(e)
	} else {
		sum.set.add(e)
	}
}

// summarize counts the selected changes of a transaction, and names the first ones.
func (w *CommitWriter) summarize(ctx context.Context, r record, headingMatches bool) (sum summary, err error) {
	if sum, ok := w.summaryFromTables(ctx, r, headingMatches); ok {
		return sum, nil
	}
	err = w.eachWrite(ctx, r, func(e *engine.Write) error {
		if !w.filter.selects(e, headingMatches) {
			return nil
		}
		if w.isErased(ctx, r, e) && w.writesText() {
			sum.set.add(e) // The line shows no value anyway.
		} else {
			sum.add(e)
		}
		return ctx.Err()
	})
	return sum, err
}

// summaryFromTables lets the engine summarize a large transaction, which is much faster than
// reading its changes. If ok is false, the caller must read them, which also reports any error.
func (w *CommitWriter) summaryFromTables(ctx context.Context, r record, headingMatches bool) (sum summary, ok bool) {
	isOnlyInTables := r.Imported > 0 && len(r.Writes) == 0
	// The engine filters only by w.filter.keys, which covers neither values nor --key.
	testsValues := !headingMatches || w.request.Sel.Where != nil
	isFilterExact := !testsValues && w.request.Key == ""
	if !isOnlyInTables || !isFilterExact || w.store == nil {
		return sum, false
	}

	var found view.Summary
	err := w.store.View(ctx, func(tx engine.Tx) (err error) {
		summarizer, ok := tx.(view.Summarizer)
		if !ok {
			return engine.ErrUnsupported
		}
		found, err = summarizer.Summarize(r.Rev, w.filter.keys, session.MaxNames)
		return err
	})

	// Take the names from the first few writes, and then replace their counts with the totals.
	for i := range found.First {
		sum.add(&found.First[i])
	}
	sum.all.count, sum.set.count, sum.deleted.count = found.Sets+found.Deletes, found.Sets, found.Deletes
	return sum, err == nil
}

// maxSummarized is the number of keys up to which log reads a large transaction only to describe
// it. That many keys take up to half a second if the tables cannot tell their counts.
//
// Usually it is much faster, because the commit's own tables record the counts. Once compaction has
// merged those tables, counting takes a search of the blocks that have deletes. A filter on keys
// reads only its own range of the tables.
const maxSummarized = 1_000_000

// summarizeLarge reads the table of a large transaction, because the log has only its size, and a
// large delete must not look like an import. ok is false if the table is too large, cannot be read,
// or has no selected change. That is no error, since the log itself is intact.
func (w *CommitWriter) summarizeLarge(ctx context.Context, r record) (_ summary, ok bool) {
	if r.Imported > maxSummarized {
		return summary{}, false
	}
	sum, err := w.summarize(ctx, r, true)
	if err != nil {
		return summary{}, false
	}
	return sum, sum.all.count > 0
}

// describeLarge returns the line that stands for a large transaction in the full log. It reads
// only the first change of an import, which keeps the usual case fast.
func (w *CommitWriter) describeLarge(ctx context.Context, r record) string {
	beginsWithDelete := false
	// As in summarizeLarge, an unreadable table is no error.
	_ = w.eachWrite(ctx, r, func(e *engine.Write) error {
		if engine.IsReserved(e.Family) {
			return nil
		}
		beginsWithDelete = e.Delete
		return query.ErrEnough
	})

	size := format.Plural(r.Imported, "key")
	if !beginsWithDelete {
		return "import " + size
	}
	if sum, ok := w.summarizeLarge(ctx, r); ok {
		return sum.describe(0)
	}
	return "delete or set " + size
}

// An overview is what --oneline shows about the changes of a transaction.
type overview struct {
	changed int64  // the number of selected changes
	keys    string // the cell with the first keys, which is empty if the changes were only counted

	// hasSummary is false if only the number of the changes is known.
	hasSummary bool
	summary    summary
}

// writeOneline writes one line or row for a transaction, if any of it is selected.
func (w *CommitWriter) writeOneline(ctx context.Context, r record, headingMatches bool) error {
	hasChangesInLog := r.Imported == 0 && len(r.Writes) > 0
	if !hasChangesInLog && w.filter.selectsAllChanges(headingMatches) {
		return w.writeOverview(ctx, r, w.overviewFromSize(ctx, r))
	}

	sum, err := w.summarize(ctx, r, headingMatches)
	if err := w.skipUnreadableChanges(r, err); err != nil {
		return err
	}
	if sum.all.count == 0 {
		return nil
	}
	return w.writeOverview(ctx, r, sum.overview())
}

// overview returns the overview of the changes that were added to the summary.
func (sum *summary) overview() overview {
	keys := strings.Join(sum.all.names, " ")
	if sum.all.count > session.MaxNames {
		keys += " …"
	}
	return overview{changed: sum.all.count, keys: keys, hasSummary: true, summary: *sum}
}

// overviewFromSize returns the overview of a large or empty transaction that is selected as a whole.
// The log has its size, so its changes are read only if the output tells deletes from sets.
func (w *CommitWriter) overviewFromSize(ctx context.Context, r record) overview {
	o := overview{changed: r.Imported}
	if w.showsDeletes() {
		o.summary, o.hasSummary = w.summarizeLarge(ctx, r)
	}
	return o
}

// showsDeletes reports whether --oneline says how many of the changes are deletes.
func (w *CommitWriter) showsDeletes() bool { return w.writesText() || w.output.NamesCells() }

// writeOverview writes the line or the row of a transaction.
func (w *CommitWriter) writeOverview(ctx context.Context, r record, o overview) error {
	if w.writesText() {
		_, err := fmt.Fprintln(w.s.Data, w.summaryLine(r, &o, 0))
		return cmp.Or(err, ctx.Err(), w.countShown())
	}

	message, place := session.SplitMessage(r.Message)
	cells := []any{uint64(r.Rev), r.Stamp.Time(), r.Author, OrAbsent(message), o.changed, OrAbsent(o.keys)}
	if w.showsDeletes() {
		cells = append(cells, o.deletesCell(), OrAbsent(place))
	}
	return cmp.Or(w.rows.Row(cells...), ctx.Err(), w.countShown())
}

// deletesCell returns the number of deletes, or nil if it is not known.
func (o *overview) deletesCell() any {
	if o.changed > 0 && !o.hasSummary {
		return nil
	}
	return o.summary.deleted.count
}

// summaryLine returns the line that people see. The caller puts indent columns before it. Lines are
// printed as they come, so the columns widen to fit the longest revision and author so far.
func (w *CommitWriter) summaryLine(r record, o *overview, indent int) string {
	rev := strconv.FormatUint(uint64(r.Rev), 10)
	when := r.Stamp.Time().Local().Format(time.DateTime)
	author := cutToWidth(format.Safe(r.Author), w.output.Width/5) // A long host name would hide the rest.
	w.revWidth = max(w.revWidth, len(rev))
	w.authorWidth = max(w.authorWidth, format.Width(author))
	start := fmt.Sprintf("%*s  %s  ", w.revWidth, rev, when)

	width := math.MaxInt
	if w.output.Width > 0 {
		width = max(w.output.Width-indent, 1)
	}

	// The author gives way to an outline that would be cut off.
	const gap = "  "
	room := width - format.Width(start+gap)
	authorWidth, describe := w.authorWidth, subject
	if session.IsOutline(r.Message) {
		spare := room - format.Width(format.Safe(messageOf(r.Message)))
		authorWidth, describe = min(authorWidth, max(spare, minAuthorWidth)), outlineSubject
	}
	author = cutToWidth(author, authorWidth)
	padding := strings.Repeat(" ", authorWidth-format.Width(author))

	line := cutToWidth(start+author+padding+gap+describe(r, o, room-authorWidth), width)
	return strings.Replace(line, rev, terminal.Paint(&w.output, terminal.Yellow, rev), 1)
}

const (
	maxNamesOnLine  = 3
	minMessageWidth = 10 // the columns that a message keeps beside the name of a key
	minAuthorWidth  = 5  // the columns that an author keeps beside an outline
)

// outlineSubject returns the outline of a bulk write, followed by the fullest description of its
// changes that fits into room columns, if any does.
func outlineSubject(r record, o *overview, room int) string {
	var descriptions []string
	count := o.changed
	if o.hasSummary {
		for names := maxNamesOnLine; names >= 0; names-- {
			descriptions = append(descriptions, o.summary.describe(names))
		}
		count = o.summary.all.count
	}
	descriptions = append(descriptions, format.Plural(count, "key"))

	outline := format.Safe(messageOf(r.Message))
	for _, description := range descriptions {
		if text := outline + " -> " + description; format.Width(text) <= room {
			return text
		}
	}
	return outline
}

// subject says what a transaction did, followed by the first line of its message. It names as many
// keys as fit into room columns, up to maxNamesOnLine for each operation. The caller cuts off the
// rest.
func subject(r record, o *overview, room int) string {
	message, _, _ := strings.Cut(strings.TrimSpace(messageOf(r.Message)), "\n")
	if message != "" {
		message = " (" + format.Safe(strings.TrimSpace(message)) + ")"
	}
	if !o.hasSummary {
		return format.Plural(o.changed, "key") + message
	}

	sum := &o.summary
	for names := maxNamesOnLine; names > 1; names-- {
		if text := sum.describe(names) + message; format.Width(text) <= room {
			return text
		}
	}

	// Choose between "set a and 4 more" and "set 5 keys". To name a key, it is acceptable to cut
	// off the end of the message, but not its start, and not a count.
	named, counted := sum.describe(1), sum.describe(0)
	fits := format.Width(named)+min(format.Width(message), minMessageWidth) <= room
	hidesNothing := sum.all.count == 1 && message == ""
	if fits || hidesNothing || format.Width(named) <= format.Width(counted) {
		return named + message
	}
	return counted + message
}

// cutToWidth shortens a text that has more than width columns. 0 means no limit.
func cutToWidth(text string, width int) string {
	if width == 0 || format.Width(text) <= width {
		return text
	}
	return format.Cut(text, width-1) + "…"
}
