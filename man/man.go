// Package man writes man pages. It knows roff and nothing about commands: the caller supplies the
// content as a Page. The *.1 files in this directory are written by `make generate`.
//
// The output uses these roff macros and requests:
//
//	.TH        the title line             .SH        a section heading
//	.PP        a new paragraph            .TP        a term, followed by its indented text
//	.RS, .RE   begin and end an indent    .nf, .fi   begin and end verbatim lines
//	.br        a line break               .sp        an empty line
//	.nh        no hyphenation             .ad l      no justification
//
// Other programs should not use this package.
package man

import (
	"bytes"
	"fmt"
	"strings"
)

// Date is the date on every page. It is updated by hand for a release, so that generating the pages
// is reproducible.
const Date = "2027-01-09"

// A Page is the content of one man page.
type Page struct {
	Name     string // words of the command: "kvsh", "kvsh snapshot save"
	Short    string // one line: what it does
	Sections []Section
}

// A Section is plain text, then terms with their meaning. Empty lines separate paragraphs, and a paragraph whose lines are
// indented is kept line by line. Elsewhere, text in backquotes is set in bold. An empty section is left out.
type Section struct {
	Title string // for example "Options"; printed in capitals. If empty, the previous section continues.
	Text  string
	Items []Item
}

// An Item is a term such as "-n, --newline" and its meaning.
type Item struct {
	Term   string
	Text   string // line breaks are kept
	Bullet bool   // Term is a list marker, so Text needs only a small indent
}

// Literal returns text as one paragraph that is kept line by line.
func Literal(text string) string {
	if text = strings.Trim(text, "\n"); text == "" {
		return ""
	}
	return "    " + strings.ReplaceAll(text, "\n", "\n    ")
}

// File returns the name of the page's file, such as kvsh-snapshot-save.1.
func (p Page) File() string { return strings.ReplaceAll(p.Name, " ", "-") + ".1" }

// Roff returns the page in the man(7) macros of roff.
func (p Page) Roff() []byte {
	var b bytes.Buffer
	name := strings.TrimSuffix(p.File(), ".1")
	fmt.Fprintf(&b, ".\\\" Written by \"make generate\". Do not edit.\n")
	fmt.Fprintf(&b, ".TH %s 1 %s kvsh\n", strings.ToUpper(name), Date)
	// Turn off hyphenation and justification, so that readers can copy commands from the page.
	b.WriteString(".nh\n.ad l\n")
	fmt.Fprintf(&b, ".SH NAME\n%s \\- %s\n", escape(name), escape(p.Short))

	for _, s := range p.Sections {
		if s.Text == "" && len(s.Items) == 0 {
			continue
		}
		if s.Title != "" {
			fmt.Fprintf(&b, ".SH %s\n", escape(strings.ToUpper(s.Title)))
		} else if s.Text != "" {
			b.WriteString(".PP\n")
		}
		writeText(&b, s.Text)
		for _, item := range s.Items {
			writeItem(&b, item)
		}
	}
	return b.Bytes()
}

func writeItem(b *bytes.Buffer, item Item) {
	request := ".TP"
	if item.Bullet {
		request = ".TP 4" // indent the text by only four columns
	}
	fmt.Fprintf(b, "%s\n%s\n", request, escapeProse(item.Term))
	for i, line := range strings.Split(item.Text, "\n") {
		if i > 0 {
			b.WriteString(".br\n")
		}
		if line != "" {
			fmt.Fprintf(b, "%s\n", escapeProse(line))
		}
	}
}

// writeText writes the paragraphs of text. A paragraph whose first line is indented is kept
// verbatim.
func writeText(b *bytes.Buffer, text string) {
	if text == "" {
		return
	}
	for i, paragraph := range strings.Split(strings.Trim(text, "\n"), "\n\n") {
		lines := strings.Split(strings.Trim(paragraph, "\n"), "\n")
		if i > 0 {
			b.WriteString(".PP\n")
		}
		if strings.HasPrefix(lines[0], " ") || strings.HasPrefix(lines[0], "\t") {
			writeLiteral(b, lines)
			continue
		}
		for _, line := range lines {
			fmt.Fprintf(b, "%s\n", escapeProse(strings.TrimSpace(line)))
		}
	}
}

// writeLiteral writes lines as a verbatim, indented block. It first removes their common
// indentation.
func writeLiteral(b *bytes.Buffer, lines []string) {
	indent := -1
	for _, line := range lines {
		if rest := strings.TrimLeft(line, " \t"); rest != "" && (indent < 0 || len(line)-len(rest) < indent) {
			indent = len(line) - len(rest)
		}
	}

	b.WriteString(".RS 4\n.nf\n")
	for _, line := range lines {
		if strings.TrimSpace(line) == "" {
			b.WriteString(".sp\n")
			continue
		}
		fmt.Fprintf(b, "%s\n", escape(strings.TrimRight(strings.ReplaceAll(line[indent:], "\t", "    "), " ")))
	}
	b.WriteString(".fi\n.RE\n")
}

// escapeProse is like escape, but sets text between backquotes in bold.
func escapeProse(s string) string {
	before, rest, _ := strings.Cut(s, "`")
	code, after, closed := strings.Cut(rest, "`")
	if !closed {
		return escape(s)
	}
	return escape(before) + `\fB` + escape(code) + `\fR` + escapeProse(after)
}

// escape returns s as one line of roff that prints literally. It escapes backslashes, and a leading
// dot, which would begin a request. It also escapes hyphens, quotes, carets and tildes, which roff
// may replace with typographic characters that a shell does not understand.
func escape(s string) string {
	s = strings.NewReplacer(
		`\`, `\e`,
		"-", `\-`,
		"'", `\(aq`,
		"`", `\(ga`,
		"^", `\(ha`,
		"~", `\(ti`,
		"\n", " ",
	).Replace(s)
	if strings.HasPrefix(s, ".") {
		s = `\&` + s
	}
	return s
}
