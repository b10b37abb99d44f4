// Package change shows people how a value has changed: JSON by field, and text by line. It never decrypts a secret.
//
// Other programs should not use this package.
package change

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/secret"
)

// A Part is a field or a line that differs between two values.
type Part struct {
	Name     string // the path of a field, or "line 3"; empty for the whole value
	Old, New []byte // nil if the part was added or removed

	isJSON bool // Old and New are JSON texts, which need no further quotes
}

// HasParts reports whether Parts would look inside a value, because it is a JSON object or array, or has several lines.
func HasParts(value []byte) bool {
	return !secret.Is(value) && (isContainer(field.Parse(value)) || hasLines(value))
}

// Parts returns every part in which two different values differ. There is none if they are the same JSON in another layout.
func Parts(before, after []byte) []Part {
	if secret.Is(before) || secret.Is(after) {
		return []Part{changed("", before, after)}
	}
	old, updated := field.Parse(before), field.Parse(after)
	switch {
	case isContainer(old) && old.Kind == updated.Kind:
		var c jsonComparison
		c.compare("", old, updated, 0)
		return c.parts
	case hasLines(before) || hasLines(after):
		return changedLines(before, after)
	}
	return []Part{changed("", before, after)}
}

// changed returns a part that exists on both sides, even if one side is empty.
func changed(name string, before, after []byte) Part {
	return Part{Name: name, Old: orEmpty(before), New: orEmpty(after)}
}

func orEmpty(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

func hasLines(value []byte) bool {
	return bytes.Contains(bytes.TrimSuffix(value, []byte("\n")), []byte("\n")) && bytes.IndexByte(value, 0) < 0
}

// changedLines compares two texts. A removed line has its old number, and any other line its new number.
func changedLines(before, after []byte) []Part {
	a, b := splitLines(before), splitLines(after)
	name := func(i int) string { return fmt.Sprintf("line %d", i+1) }
	var parts []Part
	for _, h := range findHunks(a, b) {
		if h.oldEnd-h.oldStart == h.newEnd-h.newStart {
			for i, j := h.oldStart, h.newStart; i < h.oldEnd; i, j = i+1, j+1 {
				if a[i] != b[j] {
					parts = append(parts, changed(name(j), []byte(a[i]), []byte(b[j])))
				}
			}
			continue
		}
		for i := h.oldStart; i < h.oldEnd; i++ {
			parts = append(parts, Part{Name: name(i), Old: []byte(a[i])})
		}
		for j := h.newStart; j < h.newEnd; j++ {
			parts = append(parts, Part{Name: name(j), New: []byte(b[j])})
		}
	}
	if endsInNewline(before) != endsInNewline(after) && len(before) > 0 && len(after) > 0 {
		yesOrNo := map[bool][]byte{true: []byte("yes"), false: []byte("no")}
		parts = append(parts, changed("final newline", yesOrNo[endsInNewline(before)], yesOrNo[endsInNewline(after)]))
	}
	return parts
}

func endsInNewline(text []byte) bool { return bytes.HasSuffix(text, []byte("\n")) }

func splitLines(text []byte) []string {
	if len(text) == 0 {
		return nil
	}
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

func isContainer(v field.Value) bool { return v.Kind == field.Object || v.Kind == field.List }

// maxDepth is the level below which fields are compared as a whole. Each level parses its content again.
const maxDepth = 32

// A jsonComparison collects the fields in which two JSON values differ.
type jsonComparison struct{ parts []Part }

func (c *jsonComparison) compare(path string, before, after field.Value, depth int) {
	switch {
	case bytes.Equal(before.Raw, after.Raw):
	case before.Kind == field.String && after.Kind == field.String && !bytes.Equal(before.Text(), after.Text()):
		c.parts = append(c.parts, changed(path, before.Text(), after.Text()))
	case before.Kind == field.String && after.Kind == field.String && !mayHideDifference(before):
	case before.Kind == field.List && after.Kind == field.List && depth < maxDepth:
		c.compareArrays(path, before, after, depth)
	case before.Kind == field.Object && after.Kind == field.Object && depth < maxDepth:
		c.compareObjects(path, before, after, depth)
	default:
		c.compareAsText(path, before, after)
	}
}

// mayHideDifference reports whether a string contains U+FFFD, which is also how Text shows any unpaired surrogate.
func mayHideDifference(v field.Value) bool { return bytes.Contains(v.Text(), []byte("\uFFFD")) }

// compareAsText keeps the quotes of strings, so that a change from 1 to "1" is visible.
func (c *jsonComparison) compareAsText(path string, before, after field.Value) {
	a, b := field.Compact(before.Raw), field.Compact(after.Raw)
	if !bytes.Equal(a, b) {
		c.parts = append(c.parts, Part{Name: path, Old: a, New: b, isJSON: true})
	}
}

func (c *jsonComparison) add(path string, v field.Value) {
	c.parts = append(c.parts, Part{Name: path, New: textOf(v)})
}

func (c *jsonComparison) remove(path string, v field.Value) {
	c.parts = append(c.parts, Part{Name: path, Old: textOf(v)})
}

func textOf(v field.Value) []byte {
	if v.Kind == field.String {
		return orEmpty(v.Text())
	}
	return field.Compact(v.Raw)
}

func (c *jsonComparison) compareObjects(path string, before, after field.Value, depth int) {
	oldNames, old := membersOf(before)
	newNames, updated := membersOf(after)
	if len(oldNames) != len(old) || len(newNames) != len(updated) { // a name is repeated
		c.compareAsText(path, before, after)
		return
	}
	for _, name := range oldNames {
		if v, ok := updated[name]; ok {
			c.compare(join(path, name), old[name], v, depth+1)
		} else {
			c.remove(join(path, name), old[name])
		}
	}
	for _, name := range newNames {
		if _, ok := old[name]; !ok {
			c.add(join(path, name), updated[name])
		}
	}
}

func membersOf(object field.Value) (names []string, values map[string]field.Value) {
	values = make(map[string]field.Value)
	field.Members(object.Raw, func(quotedName, value []byte) {
		name := string(field.Value{Kind: field.String, Raw: quotedName}.Text())
		names = append(names, name)
		values[name] = field.Value{Kind: field.KindOf(value[0]), Raw: value}
	})
	return names, values
}

// compareArrays aligns the elements first, so that one insertion does not make all later elements differ.
func (c *jsonComparison) compareArrays(path string, before, after field.Value, depth int) {
	a, b := elementsOf(before), elementsOf(after)
	value := func(text []byte) field.Value { return field.Value{Kind: field.KindOf(text[0]), Raw: text} }
	for _, h := range findHunks(a, b) {
		i, j := h.oldStart, h.newStart
		for ; i < h.oldEnd && j < h.newEnd; i, j = i+1, j+1 {
			c.compare(join(path, strconv.Itoa(j)), value(a[i]), value(b[j]), depth+1)
		}
		for ; i < h.oldEnd; i++ {
			c.remove(join(path, strconv.Itoa(i)), value(a[i]))
		}
		for ; j < h.newEnd; j++ {
			c.add(join(path, strconv.Itoa(j)), value(b[j]))
		}
	}
}

func elementsOf(array field.Value) (elements [][]byte) {
	for v := range array.Elements() {
		elements = append(elements, field.Compact(v.Raw))
	}
	return elements
}

// join appends a name to a path, spelled as --field takes it.
func join(path, name string) string {
	if name == "" || strings.ContainsAny(name, `."`) {
		name = string(field.Quote(name))
	}
	if path != "" {
		name = path + "." + name
	}
	return format.Safe(name)
}
