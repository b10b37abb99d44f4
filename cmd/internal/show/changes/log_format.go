package changes

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
)

// This file formats a transaction for log. Programs get rows: columnNames is the header, and cells
// must return the same columns in the same order (except for --oneline and the last column of
// --field, whose cells are made elsewhere). People get a heading, and a line for each change:
//
//	rev 2  2026-12-25 09:19:40  ada  tidy up
//	  del a
//	  set c 3

// columnNames returns the columns of the output for programs.
func (w *CommitWriter) columnNames() []string {
	// In a format such as CSV, scripts rely on the number of columns. So only the formats that name
	// each cell, such as JSON, get "deleted" and "script".
	if w.request.Oneline {
		columns := []string{"rev", "time", "author", "message", "changed", "keys"}
		if w.output.NamesCells() {
			columns = append(columns, "deleted", "script")
		}
		return columns
	}

	columns := []string{"rev", "time", "author", "message", "op", "cf", "key", "value", "expires"}
	if w.request.Raw {
		columns = append(columns, "file", "offset", "length", "checksum")
	}
	if w.output.NamesCells() {
		columns = append(columns, "script")
	}
	if w.request.Field != "" {
		columns = append(columns, "old")
	}
	return columns
}

// A rowBuffer holds the cells of the current row. Cells point to time and op instead of copying
// them, which saves allocations.
type rowBuffer struct {
	cells []any
	time  time.Time
	op    string
}

// cells returns the row of a change, or, if e is nil, of a transaction without changes. It is valid
// until the next call.
func (w *CommitWriter) cells(r record, e *engine.Write) []any {
	w.row.time = r.Stamp.Time()
	message, place := session.SplitMessage(r.Message)
	cells := append(w.row.cells[:0], (*uint64)(&r.Rev), &w.row.time, &r.Author, OrAbsent(message))

	if e == nil {
		// The columns op, cf, key, value and expires are absent.
		cells = append(cells, nil, nil, nil, nil, nil)
	} else {
		var value any
		if !e.Delete {
			value = &e.Value
		}
		w.row.op = OpName(e.Delete)
		cells = append(cells, &w.row.op, OrAbsent(e.Family), &e.Key, value, &e.Expires)
	}

	if w.request.Raw {
		cells = append(cells, r.File, r.Offset, r.Length, fmt.Sprintf("%08x", r.Checksum))
	}
	if w.output.NamesCells() {
		cells = append(cells, OrAbsent(place))
	}
	w.row.cells = cells
	return cells
}

func (w *CommitWriter) writeHeading(r record) {
	place := ""
	// --raw adds FILE:OFFSET+LENGTH and the checksum of the record.
	if w.request.Raw {
		place = fmt.Sprintf("  %s:%d+%d  %08x", r.File, r.Offset, r.Length, r.Checksum)
	}
	commit := &engine.Commit{Rev: r.Rev, Stamp: r.Stamp, Author: r.Author, Message: r.Message}
	WriteHeading(w.s.Data, &w.output, commit, place)
}

// WriteHeading writes the first line of a transaction for people, with extra and the place in a
// script after the author. If the message does not fit, it follows on lines of its own. Lines that
// are wider than the terminal are wrapped.
func WriteHeading(w io.Writer, o *format.Options, c *engine.Commit, extra string) {
	rev := "rev " + strconv.FormatUint(uint64(c.Rev), 10)
	rest := "  " + c.Stamp.Time().Local().Format(time.DateTime) + "  " + format.Safe(c.Author) + extra
	text, place := session.SplitMessage(c.Message)
	if place != "" {
		rest += "  " + format.Safe(place)
	}

	message := strings.Split(strings.TrimSpace(text), "\n")
	first := "  " + format.Safe(message[0])
	fitsLine := message[0] == "" || o.Width == 0 || format.Width(rev+rest+first) <= o.Width
	if len(message) == 1 && fitsLine {
		rest = strings.TrimRight(rest+first, " ")
		message = nil
	}

	// Wrap before coloring, so that the escape sequences do not count toward the width.
	heading := strings.Join(format.Wrap(rev+rest, o.Width), "\n")
	fmt.Fprintln(w, strings.Replace(heading, rev, terminal.Paint(o, terminal.Yellow, rev), 1))

	const indent = "    "
	for _, paragraph := range message {
		for _, line := range format.Wrap(format.Safe(paragraph), max(o.Width-len(indent), 0)) {
			fmt.Fprintln(w, strings.TrimRight(indent+line, " "))
		}
	}
}

// changeLine returns a change as people see it, without comparing it with the earlier value.
func (w *CommitWriter) changeLine(e *engine.Write) string { return w.opLine(OpName(e.Delete), e) }

// opLine is changeLine with another name for the operation.
func (w *CommitWriter) opLine(op string, e *engine.Write) string {
	layout := newKeyLines(w.output.Width, "  "+op+" ", e.Family, e.Key)
	color := terminal.Red
	if !e.Delete {
		color = terminal.Green
		expiry := ""
		if !e.Expires.IsZero() {
			expiry = "  (until " + e.Expires.Local().Format(time.DateTime) + ")"
		}
		layout.addValue(w.output.Shown(e.Value), expiry)
	}

	// The color comes last, so that its escape sequences do not count toward the width.
	text := strings.Join(layout.lines, "\n")
	return strings.Replace(text, op, terminal.Paint(&w.output, color, op), 1)
}
