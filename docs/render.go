package docs

import (
	"cmp"
	"path"
	"strings"
	"unicode/utf8"

	"kvsh/man"
)

// Text renders the topic as plain text, without its title. Everything but code and headings is
// wrapped to width columns.
func (t Topic) Text(width int) string {
	var b strings.Builder
	var previous Block
	for _, block := range t.plainBlocks() {
		sameList := block.Kind == ListItem && previous.Kind == ListItem
		if b.Len() > 0 && !sameList {
			b.WriteByte('\n')
		}
		switch block.Kind {
		case Heading:
			b.WriteString(block.Text + "\n" + strings.Repeat("-", columns(block.Text)) + "\n")
		case Paragraph:
			b.WriteString(wrap("", block.Text, width))
		case ListItem:
			b.WriteString(wrap("  "+block.Bullet+" ", block.Text, width))
		case Code:
			for line := range strings.SplitSeq(block.Text, "\n") {
				b.WriteString(strings.TrimRight("  "+line, " ") + "\n")
			}
		case Table:
			b.WriteString(tableText(block.Rows, width))
		}
		previous = block
	}
	return b.String()
}

// ManSections renders the topic for a man page. Each block other than a heading becomes one
// man.Section. The first has the given title, and a block after a heading has that heading as its
// title. The others have no title, so they continue the section before them.
func (t Topic) ManSections(title string) []man.Section {
	var sections []man.Section
	for _, block := range t.plainBlocks() {
		section := man.Section{Title: title}
		switch block.Kind {
		case Heading:
			title = block.Text
			continue
		case Paragraph:
			section.Text = block.Text
		case ListItem:
			section.Items = []man.Item{{Term: block.Bullet, Text: block.Text, Bullet: true}}
		case Code:
			section.Text = man.Literal(block.Text)
		case Table:
			for _, row := range block.Rows[1:] {
				section.Items = append(section.Items, man.Item{Term: row[0], Text: strings.Join(details(block.Rows[0], row), "\n")})
			}
		}
		sections = append(sections, section)
		title = ""
	}
	return sections
}

// plainBlocks returns the visible blocks of the topic, with no inline markup left but code spans.
func (t Topic) plainBlocks() []Block {
	var blocks []Block
	for _, block := range t.body {
		switch block.Kind {
		case Comment:
			continue
		case Heading:
			block.Text = withoutBackquotes(Inline(block.Text, t.linkText))
		case Paragraph, ListItem:
			block.Text = Inline(block.Text, t.linkText)
		case Table:
			rows := make([][]string, len(block.Rows))
			for i, row := range block.Rows {
				for _, cell := range row {
					rows[i] = append(rows[i], Inline(cell, t.linkText))
				}
			}
			block.Rows = rows
		}
		blocks = append(blocks, block)
	}
	return blocks
}

// linkText spells out a link for a reader who cannot click on it. The label is followed by:
//
//	target                   addition
//	a URL                    the URL
//	a place in this topic    nothing
//	another topic            kvsh help TOPIC
//	another part of a guide  kvsh help GUIDE ANCHOR
//	any other file           its path in the repository
func (t Topic) linkText(label, target string) string {
	if strings.Contains(target, "://") {
		return label + " (" + target + ")"
	}

	page, anchor, _ := strings.Cut(target, "#")
	page = cmp.Or(page, t.page)
	for _, other := range append([]Topic{t}, Topics()...) {
		switch {
		case other.page != page || !other.hasAnchor(anchor): // the link does not lead into other
		case other.Name == t.Name:
			return label
		default:
			return label + " (`kvsh help " + other.Name + "`)"
		}
	}

	for _, guide := range Guides() {
		if guide.page == page {
			return label + " (`kvsh help " + strings.TrimSpace(guide.Name+" "+anchor) + "`)"
		}
	}
	return label + " (" + path.Join("docs", page) + ")"
}

// hasAnchor reports whether an anchor of the topic's page leads into the topic. "" is the top of the page.
func (t Topic) hasAnchor(anchor string) bool {
	if anchor == "" {
		return t.heading.Level == 1
	}
	for _, block := range append([]Block{t.heading}, t.body...) {
		if block.Kind == Heading && Anchor(block.Text) == anchor {
			return true
		}
	}
	return false
}

// tableText lays out a table in columns and wraps the last one. If that leaves too little room for the last column,
// each row becomes an entry of a definition list instead.
func tableText(rows [][]string, width int) string {
	const minLastColumn = 36
	last := len(rows[0]) - 1
	widths := make([]int, last+1)
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], columns(cellText(cell, i)))
		}
	}

	// The last column gets the room that is left after an indent of two spaces, and after the other
	// columns with a gap of two spaces each.
	room := width - 2
	for _, w := range widths[:last] {
		room -= w + 2
	}

	var b strings.Builder
	if room < min(widths[last], minLastColumn) {
		for _, row := range rows[1:] {
			b.WriteString(wrap("  ", cellText(row[0], 0), width))
			for _, detail := range details(rows[0], row) {
				b.WriteString(wrap("      ", detail, width))
			}
		}
		return b.String()
	}

	for _, row := range rows {
		prefix := "  "
		for i, cell := range row[:last] {
			cell = cellText(cell, i)
			prefix += cell + strings.Repeat(" ", widths[i]+2-columns(cell))
		}
		b.WriteString(wrap(prefix, cellText(row[last], last), width))
	}
	return b.String()
}

// cellText drops the backquotes that the layout makes redundant: those in the first column and around a whole cell.
func cellText(cell string, column int) string {
	if column == 0 || cell == "`"+withoutBackquotes(cell)+"`" {
		return withoutBackquotes(cell)
	}
	return cell
}

// details returns the non-empty cells of a row after the first. If the table has more than two
// columns, each cell is labelled with its header, as in "default: auto".
func details(header, row []string) []string {
	var lines []string
	for i := 1; i < len(row); i++ {
		switch {
		case row[i] == "":
		case len(row) > 2 && header[i] != "":
			lines = append(lines, header[i]+": "+row[i])
		default:
			lines = append(lines, row[i])
		}
	}
	return lines
}

// wrap fills lines of at most width columns with the words of text, but does not break a word that
// is too long. The first line begins with prefix, and the others are indented to match.
func wrap(prefix, text string, width int) string {
	var b strings.Builder
	line := prefix
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
			line += word
		case columns(line)+1+columns(word) <= width:
			line += " " + word
		default:
			b.WriteString(line + "\n")
			line = strings.Repeat(" ", columns(prefix)) + word
		}
	}
	return b.String() + strings.TrimRight(line, " ") + "\n"
}

func columns(text string) int { return utf8.RuneCountInString(text) }

func withoutBackquotes(text string) string { return strings.ReplaceAll(text, "`", "") }
