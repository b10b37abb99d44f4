package change

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"

	"kvsh/format"
	"kvsh/format/abbrev"
	"kvsh/format/secret"
)

// A View lays out the parts in which two values differ (see Part), for people to read. Lines shows
// a changed, a removed and an added field like this:
//
//	  port  80 -> 81
//	- ttl   60
//	+ tls   true
//
// If a changed part is too long for a line, it is compared word by word, and only excerpts around
// the differences are shown. That does not apply to a secret, or to a binary or very large part. If
// "old -> new" still does not fit, each side gets a line.
type View struct {
	Width int // the columns of the terminal, or 0 if nothing is to be shortened

	// Removed and Added color the old and the new text.
	Removed, Added func(text string) string
}

// Comparing values can take many times their size in memory, so a terminal shows only the first difference beyond these limits.
const (
	baseBudget      = 8 << 20   // bytes of memory for a comparison by field or line, in addition to half the size of the values
	maxWordwiseSize = 256 << 10 // bytes of a part that is compared by word
)

// Parts is like the function Parts, but on a terminal a value is a single part if it is binary or has too many parts.
func (v *View) Parts(before, after []byte) []Part {
	if v.Width == 0 {
		return Parts(before, after)
	}
	whole := changed("", before, after)
	if bytes.IndexByte(before, 0) >= 0 || bytes.IndexByte(after, 0) >= 0 {
		return []Part{whole}
	}
	c := comparison{budget: baseBudget + (len(before)+len(after))/2}
	c.compareValues(before, after)
	if c.budget < 0 {
		whole.isTooLarge = true
		return []Part{whole}
	}
	return c.parts
}

// hasWords reports whether one side of a part is a text that may be compared by word.
func hasWords(side []byte) bool {
	if len(side) > maxWordwiseSize || secret.Is(side) {
		return false
	}
	return utf8.Valid(side) && bytes.IndexByte(side, 0) < 0
}

const arrow = " -> "

// Inline returns "old -> new" for a changed part, if that fits in the rest of a line. used is the
// number of columns that are already taken.
func (v *View) Inline(p Part, used int) (text string, fits bool) {
	before, after := p.text(p.Old, v.Width), p.text(p.New, v.Width)
	if v.Width > 0 && used+format.Width(before+arrow+after) > v.Width {
		return "", false
	}
	return v.Removed(before) + arrow + v.Added(after), true
}

// Lines returns the indented lines that show parts. If a changed part does not fit on a line, each
// of its differences normally gets a line with a little context; see View.
func (v *View) Lines(parts []Part) []string {
	const maxAligned = 32 // a longer name does not push the other values aside
	labels := make([]string, len(parts))
	for i, p := range parts {
		labels[i] = p.Name
	}
	if v.Width > 0 {
		labels = abbrev.Fit(labels, v.Width/2)
	}

	column := 0 // the width to which the labels are padded
	for _, label := range labels {
		if width := format.Width(label); width <= maxAligned {
			column = max(column, width)
		}
	}

	var lines []string
	for i, p := range parts {
		label := labels[i]
		if column > 0 || label != "" {
			label += strings.Repeat(" ", max(column-format.Width(label), 0)+2)
		}
		lines = v.appendPart(lines, label, p)
	}
	return lines
}

const indent = "    "

// appendPart appends the lines that show one part. label is its name, already padded.
func (v *View) appendPart(lines []string, label string, p Part) []string {
	used := len(indent) + format.Width(label)
	room := 0 // the columns that are left for a value; 0 means no limit
	if v.Width > 0 {
		room = max(v.Width-used, 1)
	}

	switch {
	case p.New == nil:
		return append(lines, v.Removed("  - "+label+p.text(p.Old, room)))
	case p.Old == nil:
		return append(lines, v.Added("  + "+label+p.text(p.New, room)))
	}

	pieces := []Part{p}
	isWordwise := !p.isTooLarge && hasWords(p.Old) && hasWords(p.New)
	if _, fits := v.Inline(p, used); !fits && isWordwise {
		pieces = excerpts(p)
	}

	for _, piece := range pieces {
		if text, fits := v.Inline(piece, used); fits {
			lines = append(lines, indent+label+text)
			continue
		}
		before, after := format.Change(piece.Old, piece.New, room)
		lines = append(lines, v.Removed("  - "+label+before), v.Added("  + "+label+after))
		isShortened := strings.HasSuffix(before, "…") || strings.HasSuffix(after, "…")
		if !isWordwise && isShortened && !secret.Is(p.Old) && !secret.Is(p.New) {
			lines = append(lines, indent+"(only the first difference is shown)")
		}
	}
	return lines
}

// text returns one side of a part in at most width columns. A width of 0 has no limit.
func (p *Part) text(side []byte, width int) string {
	column := format.Column{Name: "value"}
	if p.isJSON {
		column.Kind = format.Text
	}
	text, _ := format.Brief(column, side, width)
	return text
}

// contextWords is how many words and separators an excerpt shows on each side of a difference.
const contextWords = 4

// excerpts returns each difference between the two sides of a part, with the words around it.
func excerpts(p Part) []Part {
	a, b := splitWords(string(p.Old)), splitWords(string(p.New))

	// Join differences that are at most contextWords apart.
	var hunks []hunk
	for _, h := range findHunks(a, b) {
		if last := len(hunks) - 1; last >= 0 && h.oldStart-hunks[last].oldEnd <= contextWords {
			hunks[last].oldEnd, hunks[last].newEnd = h.oldEnd, h.newEnd
		} else {
			hunks = append(hunks, h)
		}
	}

	var pieces []Part
	for _, h := range hunks {
		pieces = append(pieces, Part{Old: excerpt(a, h.oldStart, h.oldEnd), New: excerpt(b, h.newStart, h.newEnd), isJSON: p.isJSON})
	}
	return pieces
}

// excerpt joins words[start:end] and their context, with an ellipsis where it leaves text out.
func excerpt(words []string, start, end int) []byte {
	start, end = max(start-contextWords, 0), min(end+contextWords, len(words))
	text := strings.Join(words[start:end], "")
	if start > 0 {
		text = "…" + text
	}
	if end < len(words) {
		text += "…"
	}
	return []byte(text)
}

// maxWord is the size in bytes at which a word is split, so that long tokens and text without spaces have excerpts too.
const maxWord = 16

// splitWords splits a text into runs of letters and digits, and single other characters. Joining
// the results gives the text again.
func splitWords(text string) []string {
	var words []string
	isInWord := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r) }
	for text != "" {
		r, end := utf8.DecodeRuneInString(text)
		for isInWord(r) && end < min(len(text), maxWord) {
			next, size := utf8.DecodeRuneInString(text[end:])
			if !isInWord(next) {
				break
			}
			end += size
		}
		words = append(words, text[:end])
		text = text[end:]
	}
	return words
}
