package docs

import (
	"strings"
	"unicode"
)

// This file parses only the Markdown that the manual uses. A full parser such as goldmark allocates
// its tables when the program starts, which would slow down every command.

// Kind is the type of a Markdown block.
type Kind int

// The kinds of blocks.
const (
	Paragraph Kind = iota
	Heading
	ListItem
	Code
	Table
	Comment
)

// A Block is a top-level element of a Markdown page.
type Block struct {
	Kind   Kind
	Line   int        // where Text begins, counted from 1
	Text   string     // code and comments keep their line breaks; other text is joined into one line
	Level  int        // Heading: 1 to 6
	Bullet string     // ListItem: "-", or a number such as "1."
	Rows   [][]string // Table: the cells, header first
}

// Parse splits a page into blocks. It supports the subset of GitHub Flavored Markdown that the
// manual uses: headings marked with #, paragraphs, flat lists, tables, indented and fenced code,
// and comments on lines of their own. Inline markup stays in the blocks' text; see Inline.
//
// kvsh has its own parser because Markdown libraries compile regular expressions when the program
// starts.
func Parse(page string) []Block {
	var blocks []Block
	lines := strings.Split(page, "\n")
	for i := 0; i < len(lines); {
		if isBlank(lines[i]) {
			i++
			continue
		}
		block, length := parseBlock(lines[i:])
		block.Line += i + 1
		blocks = append(blocks, block)
		i += length
	}
	return blocks
}

const codeIndent = "    "

// parseBlock parses the block that begins at lines[0], and returns how many lines it spans. The Line of the block is
// relative to lines[0].
func parseBlock(lines []string) (Block, int) {
	first := lines[0]
	switch {
	case isFence(first):
		n := span(lines, func(line string) bool { return !isFence(line) })
		indent := first[:strings.Index(first, "`")]
		// The text begins one line after the opening fence, and the block includes the closing
		// fence.
		return Block{Kind: Code, Line: 1, Text: unindent(lines[1:n], indent)}, n + 1
	case strings.HasPrefix(first, codeIndent):
		n := span(lines, func(line string) bool { return isBlank(line) || strings.HasPrefix(line, codeIndent) })
		return Block{Kind: Code, Text: unindent(lines[:n], codeIndent)}, n
	case isComment(first):
		comment, _, _ := strings.Cut(strings.Join(lines, "\n"), "-->")
		_, text, _ := strings.Cut(comment, "<!--")
		return Block{Kind: Comment, Text: strings.TrimSpace(text)}, strings.Count(comment, "\n") + 1
	case headingLevel(first) > 0:
		level := headingLevel(first)
		return Block{Kind: Heading, Level: level, Text: strings.TrimSpace(first[level:])}, 1
	case isTableRow(first):
		n := span(lines, isTableRow)
		return Block{Kind: Table, Rows: tableRows(lines[:n])}, n
	}

	n := span(lines, continuesText)
	text := strings.Join(strings.Fields(strings.Join(lines[:n], " ")), " ")
	if marker := bullet(first); marker != "" {
		return Block{Kind: ListItem, Bullet: marker, Text: strings.TrimSpace(text[len(marker):])}, n
	}
	return Block{Kind: Paragraph, Text: text}, n
}

// span returns the length of a block that consists of lines[0] and the following lines for which belongs is true.
func span(lines []string, belongs func(string) bool) int {
	n := 1
	for n < len(lines) && belongs(lines[n]) {
		n++
	}
	return n
}

func isBlank(line string) bool    { return strings.TrimSpace(line) == "" }
func isFence(line string) bool    { return strings.HasPrefix(strings.TrimSpace(line), "```") }
func isComment(line string) bool  { return strings.HasPrefix(strings.TrimSpace(line), "<!--") }
func isTableRow(line string) bool { return strings.HasPrefix(line, "|") }

// continuesText reports whether line continues the paragraph or list item above it.
func continuesText(line string) bool {
	startsBlock := isFence(line) || isComment(line) || isTableRow(line) || headingLevel(line) > 0 || bullet(line) != ""
	return !isBlank(line) && !startsBlock
}

// headingLevel returns the number of # signs that begin a heading, or 0 if line is not a heading.
func headingLevel(line string) int {
	title := strings.TrimLeft(line, "#")
	if !strings.HasPrefix(title, " ") {
		return 0
	}
	return len(line) - len(title)
}

// bullet returns the list marker that begins line, or "" if there is none.
func bullet(line string) string {
	word, _, _ := strings.Cut(strings.TrimSpace(line), " ")
	isNumber := len(word) > 1 && len(word) <= 3 && strings.TrimLeft(word, "0123456789") == "." // "1." to "99."
	if isNumber || word == "-" || word == "*" {
		return word
	}
	return ""
}

func unindent(lines []string, indent string) string {
	var b strings.Builder
	for _, line := range lines {
		b.WriteString(strings.TrimPrefix(line, indent) + "\n")
	}
	return strings.TrimRight(b.String(), "\n")
}

// tableRows splits a table into cells, and drops the rule below the header. As on GitHub, every row gets as many cells
// as the header has.
func tableRows(lines []string) [][]string {
	const escapedPipe = "\x00" // stands in for \| while a line is split at its pipes
	var rows [][]string
	for i, line := range lines {
		if i == 1 {
			continue
		}
		line = strings.ReplaceAll(strings.TrimSpace(line), `\|`, escapedPipe)
		cells := strings.Split(strings.TrimSuffix(line[1:], "|"), "|")
		for j, cell := range cells {
			cells[j] = strings.ReplaceAll(strings.TrimSpace(cell), escapedPipe, "|")
		}
		if i > 0 {
			cells = append(cells, make([]string, len(rows[0]))...)[:len(rows[0])]
		}
		rows = append(rows, cells)
	}
	return rows
}

// Anchor returns the URL fragment that GitHub gives to a heading: "Vi mode" becomes "vi-mode".
func Anchor(heading string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-', r == '_', unicode.IsLetter(r), unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return -1
	}, heading)
}

// Inline removes the emphasis from text, and replaces each link and image with the result of link. Code spans keep
// their backquotes and content.
func Inline(text string, link func(label, target string) string) string {
	var b strings.Builder
	for text != "" {
		plain, rest := cutInline(text, link)
		b.WriteString(plain)
		text = rest
	}
	return b.String()
}

// cutInline converts the inline element that begins text, or else its first byte, and returns the remaining text.
func cutInline(text string, link func(label, target string) string) (plain, rest string) {
	switch text[0] {
	case '`':
		if code, rest, ok := strings.Cut(text[1:], "`"); ok {
			return "`" + code + "`", rest
		}
	case '\\':
		if len(text) > 1 && strings.ContainsAny(text[1:2], `\*_[]<>#|`) {
			return text[1:2], text[2:]
		}
	case '*':
		// Emphasis ends at a run of as many asterisks as began it. Text with a space at either end,
		// as in a * b * c, is not emphasis.
		inner := strings.TrimLeft(text, "*")
		emphasised, rest, ok := strings.Cut(inner, text[:len(text)-len(inner)])
		if ok && emphasised == strings.TrimSpace(emphasised) {
			return Inline(emphasised, link), rest
		}
	case '[', '!':
		// A link is [label](target), and an image is the same after a !.
		inner, opens := strings.CutPrefix(strings.TrimPrefix(text, "!"), "[")
		label, after, _ := strings.Cut(inner, "]")
		target, rest, closes := strings.Cut(after, ")")
		if opens && closes && strings.HasPrefix(target, "(") {
			return link(Inline(label, link), target[1:]), rest
		}
	}
	return text[:1], text[1:]
}
