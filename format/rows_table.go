package format

import (
	"bytes"
	"slices"
	"strings"

	"github.com/olekukonko/tablewriter"
)

// This file writes the modes Table and Markdown:
//
//	+--------+-------+
//	| key    | value |     | key    | value |
//	+--------+-------+     |--------|-------|
//	| user:1 | Ada   |     | user:1 | Ada   |
//	+--------+-------+
//
// Rows (rows.go) passes the rows to begin in batches, called samples. A layout (layout.go) chooses
// the columns and their widths, as in mode Pretty, and package tablewriter draws the sample. The
// bottom border is held back, so that the next sample can continue the same table.

const (
	// tableSampleRows is the most rows in a sample. Most results fit in one sample, and so have the
	// same widths throughout.
	tableSampleRows = 10_000

	// maxPadding is the widest that a column is padded. A wider cell sticks out of its column, so that one large value
	// does not make every row as large.
	maxPadding = 200
)

// tableRows is the encoder of the modes Table and Markdown.
type tableRows struct {
	pretty   *prettyRows // for the headings and for the tally of what is left out
	layout   *layout     // the same as pretty.layout
	markdown bool
	shown    []*layoutColumn // the columns that were drawn last
	widths   []int           // the widths of those columns
	bottom   []byte          // the border that ends the rows so far, not written yet
}

func newTableRows(mode Mode, o Options, cols []Column) *tableRows {
	if mode == Markdown {
		o.Width = unlimitedWidth // a document is never shortened
	}
	pretty := newPrettyRows(o, cols)
	t := &tableRows{pretty: pretty, layout: pretty.layout, markdown: mode == Markdown}
	t.layout.hasBorders = true
	t.layout.style.hidesNulls = t.markdown
	return t
}

// begin draws a whole sample. The rows continue the previous table if they have the same columns
// and widths, and otherwise begin a new table. In Markdown the widths may differ, because its
// columns need not line up.
func (t *tableRows) begin(dst []byte, rows [][]cell) []byte {
	if len(rows) == 0 {
		return dst
	}

	t.layout.fit(rows)
	texts := t.texts(rows)

	// On a terminal of known width, the layout decides the widths. Otherwise a column is as wide as
	// its texts need, and at least as wide as in the previous sample.
	widths := make([]int, len(t.layout.shown))
	sameColumns := slices.Equal(t.shown, t.layout.shown)
	if sameColumns {
		copy(widths, t.widths)
	}
	for position, column := range t.layout.shown {
		for _, row := range texts {
			widths[position] = max(widths[position], t.paddedWidth(row[position]))
		}
		if t.layout.hasWidthLimit() {
			widths[position] = column.width
		}
	}

	continues := sameColumns && (t.markdown || slices.Equal(widths, t.widths))
	t.shown, t.widths = t.layout.shown, widths
	if !continues {
		dst = t.pretty.appendHiddenColumnsNote(t.end(dst), len(rows))
	}

	drawn := t.draw(texts, !continues)
	if !t.markdown {
		// Hold back the last line, which is the bottom border.
		lastLine := bytes.LastIndexByte(drawn[:len(drawn)-1], '\n') + 1
		drawn, t.bottom = drawn[:lastLine], drawn[lastLine:]
	}
	return append(dst, drawn...)
}

// row appends nothing, because begin has drawn the row.
func (t *tableRows) row(dst []byte, _ []cell) ([]byte, error) { return dst, nil }

func (t *tableRows) end(dst []byte) []byte { return append(dst, t.bottom...) }

func (t *tableRows) tally() Tally { return t.pretty.tally() }

// texts returns the texts of the cells to draw, shortened and escaped. Row 0 has the headings.
func (t *tableRows) texts(rows [][]cell) [][]string {
	texts := make([][]string, 1+len(rows))
	for _, column := range t.layout.shown {
		width := unlimitedWidth
		if t.layout.hasWidthLimit() {
			width = column.width
		}
		texts[0] = append(texts[0], t.escape(t.pretty.fitHeading(column)))
		for n, row := range rows {
			text, isShortened := t.layout.style.text(&column.Column, &row[column.index], width)
			t.pretty.hasShortened = t.pretty.hasShortened || isShortened
			texts[1+n] = append(texts[1+n], t.escape(text))
		}
	}
	return texts
}

func (t *tableRows) escape(text string) string {
	if t.markdown {
		return escapeMarkdown(text)
	}
	return text
}

// paddedWidth returns the width that a text needs in its column, up to the limit on padding.
func (t *tableRows) paddedWidth(text string) int {
	return min(Width(text), max(maxPadding, t.layout.maxWidth))
}

// draw renders texts with tablewriter, and may modify texts. It skips the headings in row 0 unless
// withHeadings is set.
//
// The library measures some emoji differently from terminals, and would pad a column to its widest
// cell, however wide that is. So a cell that the library would get wrong is drawn as a placeholder
// of the right width: a NUL, which has no width, followed by x's. The real text is substituted
// afterwards. No text contains a NUL, because control characters have been escaped.
func (t *tableRows) draw(texts [][]string, withHeadings bool) []byte {
	if !withHeadings {
		texts = texts[1:]
	}
	var replaced []string
	for _, row := range texts {
		for column, text := range row {
			width := t.paddedWidth(text)
			if width != tablewriter.DisplayWidth(text) {
				replaced = append(replaced, text)
				row[column] = "\x00" + strings.Repeat("x", width)
			}
		}
	}

	var out bytes.Buffer
	w := tablewriter.NewWriter(&out)
	w.SetAutoWrapText(false)
	w.SetAutoFormatHeaders(false)
	w.SetHeaderAlignment(tablewriter.ALIGN_LEFT)
	w.SetBorders(tablewriter.Border{Left: true, Right: true, Top: withHeadings && !t.markdown, Bottom: !t.markdown})
	if t.markdown {
		w.SetCenterSeparator("|")
	}
	alignments := make([]int, len(t.shown))
	for position, column := range t.shown {
		w.SetColMinWidth(position, t.widths[position])
		alignments[position] = tablewriter.ALIGN_LEFT
		if column.alignsRight {
			alignments[position] = tablewriter.ALIGN_RIGHT
		}
	}
	w.SetColumnAlignment(alignments)
	if withHeadings {
		w.SetHeader(texts[0])
		texts = texts[1:]
	}
	w.AppendBulk(texts)
	w.Render()

	// Substitute the real texts for the placeholders, which appear in the same order.
	var drawn []byte
	rest := out.Bytes()
	for _, text := range replaced {
		before, after, _ := bytes.Cut(rest, []byte{0})
		drawn = append(append(drawn, before...), text...)
		rest = after[t.paddedWidth(text):]
	}
	return append(drawn, rest...)
}

// escapeMarkdown escapes the characters in a line of text that GitHub Flavored Markdown could take
// for the end of a cell, markup, HTML, mathematics or a link. An e-mail address is left as it is.
func escapeMarkdown(text string) string {
	var b strings.Builder
	for i := range len(text) {
		isMarkup := false
		switch text[i] {
		case '\\', '|', '`', '*', '~', '[', ']', '<', '>', '&', '$':
			isMarkup = true
		case '_':
			// An underscore within a word, as in user_id, is plain text.
			isMarkup = i == 0 || i == len(text)-1 || !isAlphanumeric(text[i-1]) || !isAlphanumeric(text[i+1])
		case ':':
			// This case and the next keep https://… and www.… from becoming links.
			isMarkup = strings.HasPrefix(text[i:], "://")
		case '.':
			isMarkup = strings.HasSuffix(text[:i], "www")
		}
		if isMarkup {
			b.WriteByte('\\')
		}
		b.WriteByte(text[i])
	}
	return b.String()
}

func isAlphanumeric(c byte) bool {
	return ('0' <= c && c <= '9') || ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
}
