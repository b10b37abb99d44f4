// Package change shows people how a value has changed: JSON by field, and text by line. It never decrypts a secret.
//
// Only the names that docs/go.md and the examples show are stable. Here that is [JSON].
package change

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"

	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/secret"
)

// A comparison breaks the change of a value into parts. Two JSON objects, or two arrays, are
// compared field by field. From {"a":1,"n":{"x":"p"},"l":[1,2]} to {"a":2,"n":{},"l":[0,1,2]}, the
// parts are:
//
//	Name  Old  New
//	a     1    2
//	n.x   p    nil
//	l.0   nil  0
//
// Other values are compared line by line if one of them has several lines. Anything else, including
// a secret, is a single part without a name.

// A Part is a field or a line that differs between two values.
type Part struct {
	Name     string // the path of a field, or "line 3"; empty for the whole value
	Old, New []byte // Old is nil if the part was added, and New is nil if it was removed

	isJSON     bool // Old and New are JSON texts, which need no further quotes
	isTooLarge bool // comparing Old and New would take too much memory
}

// HasParts reports whether Parts would look inside a value, because it is a JSON object or array, or has several lines.
func HasParts(value []byte) bool {
	return !secret.Is(value) && (isContainer(field.Parse(value)) || hasLines(value))
}

// Parts returns the parts in which two values differ. The values must not be equal. The result is
// normally empty if they are the same JSON object or array in another layout.
func Parts(before, after []byte) []Part {
	c := comparison{budget: math.MaxInt}
	c.compareValues(before, after)
	return c.parts
}

// A comparison collects the parts in which two values differ.
type comparison struct {
	parts  []Part
	budget int // bytes of memory that it may still use; if this is negative, it has given up and parts is incomplete
}

// These are estimates of the memory that a comparison needs, in bytes.
const (
	sliceCost  = 24  // for a line, or an element of an array
	memberCost = 128 // for a member of an object
	partCost   = 256 // for a part, until it has been shown
)

// spend takes memory from the budget, and reports whether there was enough.
func (c *comparison) spend(size int) bool {
	c.budget -= size
	return c.budget >= 0
}

func (c *comparison) record(p Part) {
	if c.spend(partCost + len(p.Name)) {
		c.parts = append(c.parts, p)
	}
}

func (c *comparison) compareValues(before, after []byte) {
	old, updated := field.Parse(before), field.Parse(after)
	switch {
	case secret.Is(before) || secret.Is(after):
		c.parts = []Part{changed("", before, after)}
	case isContainer(old) && old.Kind == updated.Kind:
		c.compare("", old, updated, 0)
	case hasLines(before) || hasLines(after):
		c.compareLines(before, after)
	default:
		c.parts = []Part{changed("", before, after)}
	}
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

// hasLines reports whether value is a text of at least two lines. A value with a NUL byte is
// binary.
func hasLines(value []byte) bool {
	return bytes.Contains(bytes.TrimSuffix(value, []byte("\n")), []byte("\n")) && bytes.IndexByte(value, 0) < 0
}

// compareLines compares two texts. A removed line has its old number, and any other line its new number.
func (c *comparison) compareLines(before, after []byte) {
	if !c.spend(sliceCost * (bytes.Count(before, []byte("\n")) + bytes.Count(after, []byte("\n")))) {
		return
	}

	a, b := splitLines(before), splitLines(after)
	name := func(i int) string { return fmt.Sprintf("line %d", i+1) }
	for _, h := range findHunks(a, b) {
		// If a hunk has as many new lines as old ones, pair them up as changed lines. Otherwise
		// list the old lines as removed and the new lines as added.
		if h.oldEnd-h.oldStart == h.newEnd-h.newStart {
			for i, j := h.oldStart, h.newStart; i < h.oldEnd; i, j = i+1, j+1 {
				if !bytes.Equal(a[i], b[j]) {
					c.record(changed(name(j), a[i], b[j]))
				}
			}
			continue
		}
		for i := h.oldStart; i < h.oldEnd; i++ {
			c.record(Part{Name: name(i), Old: a[i]})
		}
		for j := h.newStart; j < h.newEnd; j++ {
			c.record(Part{Name: name(j), New: b[j]})
		}
	}

	if endsInNewline(before) != endsInNewline(after) && len(before) > 0 && len(after) > 0 {
		yesOrNo := map[bool][]byte{true: []byte("yes"), false: []byte("no")}
		c.record(changed("final newline", yesOrNo[endsInNewline(before)], yesOrNo[endsInNewline(after)]))
	}
}

func endsInNewline(text []byte) bool { return bytes.HasSuffix(text, []byte("\n")) }

func splitLines(text []byte) [][]byte {
	if len(text) == 0 {
		return nil
	}
	return bytes.Split(bytes.TrimSuffix(text, []byte("\n")), []byte("\n"))
}

func isContainer(v field.Value) bool { return v.Kind == field.Object || v.Kind == field.List }

// maxDepth is the depth from which nested values are compared as a whole. It bounds the cost,
// because each level parses its content again.
const maxDepth = 32

// compare collects the fields in which two JSON values differ.
func (c *comparison) compare(path string, before, after field.Value, depth int) {
	switch {
	case c.budget < 0, bytes.Equal(before.Raw, after.Raw):
	case before.Kind == field.String && after.Kind == field.String:
		c.compareStrings(path, before, after)
	case before.Kind == field.List && after.Kind == field.List && depth < maxDepth:
		c.compareArrays(path, before, after, depth)
	case before.Kind == field.Object && after.Kind == field.Object && depth < maxDepth:
		c.compareObjects(path, before, after, depth)
	default:
		c.compareAsText(path, before, after)
	}
}

// compareStrings compares two JSON strings by their decoded text, so escapes do not count.
func (c *comparison) compareStrings(path string, before, after field.Value) {
	a, b := before.Text(), after.Text()
	switch {
	case !bytes.Equal(a, b):
		c.record(changed(path, a, b))
	case bytes.Contains(a, []byte("\uFFFD")):
		// Text decodes every unpaired surrogate as U+FFFD, so the strings may differ after all.
		c.compareAsText(path, before, after)
	}
}

// compareAsText compares two values as compact JSON text. It keeps the quotes of strings, so that a
// change from 1 to "1" is visible.
func (c *comparison) compareAsText(path string, before, after field.Value) {
	a, b := field.Compact(before.Raw), field.Compact(after.Raw)
	if !bytes.Equal(a, b) {
		c.record(Part{Name: path, Old: a, New: b, isJSON: true})
	}
}

func (c *comparison) add(path string, v field.Value) {
	c.record(Part{Name: path, New: textOf(v)})
}

func (c *comparison) remove(path string, v field.Value) {
	c.record(Part{Name: path, Old: textOf(v)})
}

func textOf(v field.Value) []byte {
	if v.Kind == field.String {
		return orEmpty(v.Text())
	}
	return field.Compact(v.Raw)
}

func (c *comparison) compareObjects(path string, before, after field.Value, depth int) {
	if !c.spend(memberCost * (countMembers(before) + countMembers(after))) {
		return
	}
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

func countMembers(object field.Value) (n int) {
	field.Members(object.Raw, func(_, _ []byte) { n++ })
	return n
}

// membersOf returns the names of an object's members in order, and their values. If a name is
// repeated, names is longer than values.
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
func (c *comparison) compareArrays(path string, before, after field.Value, depth int) {
	oldCount, newCount := countElements(before), countElements(after)
	if !c.spend(sliceCost * (oldCount + newCount)) {
		return
	}
	a, b := elementsOf(before, oldCount), elementsOf(after, newCount)
	value := func(text []byte) field.Value { return field.Value{Kind: field.KindOf(text[0]), Raw: text} }
	for _, h := range findHunks(a, b) {
		i, j := h.oldStart, h.newStart
		// Pair up as many elements as possible. The rest were removed or added.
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

func countElements(array field.Value) (n int) {
	for range array.Elements() {
		n++
	}
	return n
}

func elementsOf(array field.Value, count int) [][]byte {
	elements := make([][]byte, 0, count)
	for v := range array.Elements() {
		elements = append(elements, field.Compact(v.Raw))
	}
	return elements
}

// join appends a name to a path, in the syntax of the flag --field. It escapes characters that must
// not reach a terminal.
func join(path, name string) string {
	if name == "" || strings.ContainsAny(name, `."`) {
		name = string(field.Quote(name))
	}
	if path != "" {
		name = path + "." + name
	}
	return format.Safe(name)
}
