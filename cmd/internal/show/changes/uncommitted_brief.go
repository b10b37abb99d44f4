package changes

import (
	"fmt"
	"slices"

	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/disk/view"
	"kvsh/engine/repair"
	"kvsh/format"
)

// A killed script can leave a thousand uncommitted transactions (see uncommitted.go). This file has
// the two short ways to show them: a count within the history, and the line or row for each that
// --oneline prints.

// writeUncommittedCount writes the line that stands for the uncommitted transactions between two
// commits. It names no cause and no time, because they may come from several crashes, or from none.
func (w *CommitWriter) writeUncommittedCount(group []uncommittedTx) {
	var transactions, unreadableBytes int64
	for _, c := range group {
		if c.hasHeader() {
			transactions++
		} else {
			unreadableBytes += c.Length
		}
	}

	count := format.HumanPlural(transactions, "transaction")
	switch {
	case transactions == 0:
		count = unreadableText(unreadableBytes)
	case unreadableBytes > 0:
		count = "at least " + count
	}

	// If a writer was told that its commit had succeeded, the transaction counts as lost.
	label := "! NOT COMMITTED"
	wasAcknowledged := func(c uncommittedTx) bool { return c.remnant.Acknowledged == repair.AcknowledgedYes }
	if slices.ContainsFunc(group, wasAcknowledged) {
		label = "! LOST"
	}
	fmt.Fprintf(w.s.Data, "%s  %s: see \"log --uncommitted\"\n", terminal.Paint(&w.output, terminal.Red, label), count)
}

func unreadableText(bytes int64) string { return format.HumanPlural(bytes, "unreadable byte") }

// writeUncommittedLines writes a line for each transaction, with the revision that it would have had.
func (w *CommitWriter) writeUncommittedLines(list []uncommittedTx) {
	// Revisions grow down this list, so find the width of their column before the first line.
	for _, c := range list {
		if c.Bad == "" {
			w.revWidth = max(w.revWidth, len(fmt.Sprint(c.Rev)))
		}
	}

	for _, c := range list {
		if c.isAbandonedTable() {
			w.writeAbandonedTable(c)
			continue
		}

		label := "!"
		if c.hasHeader() && c.Bad != "" {
			label = "! INCOMPLETE"
		}
		text := unreadableText(c.Length)
		if c.hasHeader() {
			o := c.overview()
			text = w.summaryLine(record{Transaction: (*view.Transaction)(&c.Record)}, &o, len(label+" "))
		}
		fmt.Fprintln(w.s.Data, terminal.Paint(&w.output, terminal.Red, label), text)
	}
}

// writeUncommittedOverviews writes a row for each transaction.
func writeUncommittedOverviews(s *session.Session, list []uncommittedTx) error {
	rows := uncommittedRows(s, "changed", "keys")
	for _, c := range list {
		o := c.overview()
		if err := rows.Row(append(c.headCells(), o.changed, OrAbsent(o.keys))...); err != nil {
			return err
		}
	}
	return rows.Close()
}

// overview counts the changes that the transaction had, and names the keys that can be read. The
// keys of an import are not in the log.
func (c uncommittedTx) overview() overview {
	if c.Imported > 0 {
		return overview{changed: c.Imported + int64(len(c.Writes))}
	}

	var sum summary
	for i := range c.Writes {
		sum.add(&c.Writes[i])
	}
	// c.Partial is the change in which the bytes end. Its key is whole if a part of its value
	// follows.
	hasWholeKey := c.Partial != nil && len(c.Partial.Value) > 0
	if hasWholeKey && !engine.IsReserved(c.Partial.Family) {
		sum.add(c.Partial)
	}

	o := sum.overview()
	// The header of the transaction also counts the changes that were cut off.
	o.changed = max(o.changed, c.Changes)
	o.hasSummary = sum.all.count > 0
	return o
}
