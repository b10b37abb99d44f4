package changes

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/process/terminal"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/format"
	"kvsh/format/change"
	"kvsh/format/secret"
)

// ChangeLines returns the lines that show people the change of one key:
//
//	~ visits 41 -> 42
//	~ config
//	    db.port  5432 -> 5433
//	  + db.tls   true
//	+ user:2 Grace
//	- drafts/old text
func ChangeLines(o *format.Options, family string, d history.Difference) []string {
	return changeLinesWithout(o, family, d, func(change.Part) bool { return false })
}

// changeLinesWithout is ChangeLines without the fields for which isHidden is true.
func changeLinesWithout(o *format.Options, family string, d history.Difference, isHidden func(change.Part) bool) []string {
	return layOutChange(o, family, withoutPlainText(d), isHidden)
}

// withoutPlainText hides the unencrypted side of a change between an encrypted value and a plain
// one. That side is often the very text of the secret.
func withoutPlainText(d history.Difference) history.Difference {
	if d.Old == nil || d.New == nil || secret.Is(d.Old.Value) == secret.Is(d.New.Value) {
		return d
	}
	hidden := []byte("(hidden)")
	if secret.Is(d.New.Value) {
		d.Old = &engine.Entry{Value: hidden, Expires: d.Old.Expires}
	} else {
		d.New = &engine.Entry{Value: hidden, Expires: d.New.Expires}
	}
	return d
}

// layOutChange returns a heading with the key, followed by a line for each part that differs. A
// part is a JSON field, a line of a text, the whole value or the expiry. The parts of the value for
// which isHidden is true are left out.
func layOutChange(o *format.Options, family string, d history.Difference, isHidden func(change.Part) bool) []string {
	view := change.View{
		Width:   o.Width,
		Removed: func(text string) string { return terminal.Paint(o, terminal.Red, text) },
		Added:   func(text string) string { return terminal.Paint(o, terminal.Green, text) },
	}
	heading := newKeyLines(o.Width, diffSign(d)+" ", family, d.Key)

	// An added or deleted key is shown with its value, all in one color.
	if d.Old == nil || d.New == nil {
		// Both entries are nil if the history no longer has the value that was deleted.
		if e := cmp.Or(d.Old, d.New); e != nil {
			heading.addValue(o.Shown(e.Value), "")
		}
		paint := view.Added
		if d.New == nil {
			paint = view.Removed
		}
		for i, line := range heading.lines {
			heading.lines[i] = paint(line)
		}
		return heading.lines
	}

	var parts []change.Part
	before, after := o.Shown(d.Old.Value), o.Shown(d.New.Value)
	if !bytes.Equal(before, after) {
		parts = view.Parts(before, after)
	}
	if bytes.Equal(d.Old.Value, d.New.Value) {
		heading.addValue(after, "")
	} else if len(parts) == 0 {
		heading.add(" (only reformatted)")
	}

	// A change of the whole value, which is a part without a name, joins the heading if it fits.
	parts = slices.DeleteFunc(parts, isHidden)
	if len(parts) == 1 && parts[0].Name == "" {
		if text, fits := view.Inline(parts[0], heading.used()+1); fits {
			heading.extend(" " + text)
			parts = nil
		}
	}
	if !d.Old.Expires.Equal(d.New.Expires) {
		parts = append(parts, expiryPart(d.Old.Expires, d.New.Expires))
	}
	return append(heading.lines, view.Lines(parts)...)
}

// keyLines lays out a key and the text that follows it. A long key is wrapped instead of shortened:
// changes are written one at a time, so it is not known which part of the key distinguishes it from
// the next.
type keyLines struct {
	width int // columns of the terminal; 0: no limit
	lines []string
}

// continuation indents the lines after the first.
const continuation = "      "

// newKeyLines starts with lead, such as "+ ", and the key, which it wraps if necessary.
func newKeyLines(width int, lead, family, key string) *keyLines {
	name := format.Word([]byte(key))
	if family != "" {
		name = format.Safe(family) + "/" + name
	}
	k := &keyLines{width: width, lines: []string{lead + name}}
	if !k.fits("") {
		k.lines = nil
		for _, line := range format.Wrap(name, max(width-len(continuation), 1)) {
			k.lines = append(k.lines, lead+line)
			lead = continuation
		}
	}
	return k
}

// used returns how many columns the last line takes.
func (k *keyLines) used() int { return format.Width(k.lines[len(k.lines)-1]) }

func (k *keyLines) fits(text string) bool {
	return k.width == 0 || k.used()+format.Width(text) <= k.width
}

// extend appends text to the last line.
func (k *keyLines) extend(text string) { k.lines[len(k.lines)-1] += text }

// add appends text to the last line if it fits, and otherwise starts a new line with it.
func (k *keyLines) add(text string) {
	if k.fits(text) {
		k.extend(text)
		return
	}
	k.lines = append(k.lines, continuation+strings.TrimLeft(text, " "))
}

// addValue appends a value, shortened to fit, and a note. If the key leaves little room, a long value gets its own line.
func (k *keyLines) addValue(value []byte, note string) {
	// For format.Brief, a room of 0 means no limit.
	room := 0
	if k.width > 0 {
		room = k.width - k.used() - len(" ") - len(note)
		if room < k.width/4 {
			room = max(k.width-len(continuation), 1)
		}
	}
	text, _ := format.Brief(format.Column{Name: "value"}, value, room)
	k.add(" " + text)
	k.add(note)
}

// ChangeText returns ChangeLines as one text without a final newline.
func ChangeText(o *format.Options, family string, d history.Difference) string {
	return strings.Join(ChangeLines(o, family, d), "\n")
}

// UnhiddenChangeText is like ChangeText, but also shows a plain value that replaces an encrypted
// one, or that is replaced by one.
func UnhiddenChangeText(o *format.Options, family string, d history.Difference) string {
	return strings.Join(layOutChange(o, family, d, func(change.Part) bool { return false }), "\n")
}

// expiryPart describes a change of the expiry as if it were a field. It adds milliseconds if both
// times would otherwise look the same.
func expiryPart(before, after time.Time) change.Part {
	layout := time.DateTime
	if before.Unix() == after.Unix() {
		layout += ".000"
	}
	text := func(t time.Time) []byte {
		if t.IsZero() {
			return []byte("never")
		}
		return []byte(t.Local().Format(layout))
	}
	return change.Part{Name: "(expires)", Old: text(before), New: text(after)}
}
