package field

import (
	"bytes"
	"slices"
	"strings"
)

// An Assignment gives a field a new value.
type Assignment struct {
	Field  string
	IsPath bool   // otherwise Field is the exact name of a top-level member
	Value  []byte // valid JSON

	IsElement bool // if the parent of the field has to be created, it is an array
}

// AppendAssigned appends doc to dst with the assignments applied. Unlike a Put for each of them, it copies doc only once. A field
// keeps its spelling if the new value is the Same. An assignment to a field comes before the assignments to paths within it.
func AppendAssigned(dst, doc []byte, assignments []Assignment) ([]byte, error) {
	root, err := rootOf(doc)
	if err != nil {
		return nil, err
	}
	dst, err = appendAssigned(append(dst, doc[:root.start]...), doc[root.start:root.end], "", assignments)
	return append(dst, doc[root.end:]...), err
}

// A container is an object or array to which assignments are applied.
type container struct {
	text    []byte
	path    string
	slots   []slot         // the members in their order, and then the members to add
	indexes map[string]int // of the slots, by name
}

// A slot is a member of a container, with its changes.
type slot struct {
	member // zero for a new member
	name   string
	text   []byte       // its value; nil if it has none yet
	within []Assignment // with paths that start below the member
}

// appendAssigned appends text, which is the value at path, with the assignments applied.
func appendAssigned(dst, text []byte, path string, assignments []Assignment) ([]byte, error) {
	if text == nil || KindOf(text[0]) == Null {
		text = []byte("{}")
		if assignments[0].IsElement && Parent(assignments[0].Field) == "" {
			text = []byte("[]")
		}
	}
	if !isContainer(text[0]) {
		return nil, pathEnd{walked: path}.errNotObject(KindOf(text[0]))
	}
	c := container{text: text, path: path, slots: make([]slot, 0, 8), indexes: map[string]int{}}
	eachNamedMember(text, 0, func(name string, m member) {
		c.add(slot{member: m, name: name, text: text[m.value:m.end]})
	})
	existing := len(c.slots)
	for _, a := range assignments {
		if err := c.assign(a); err != nil {
			return nil, err
		}
	}

	var last member
	var err error
	dst = append(dst, text[0])
	copied := 1
	for i, s := range c.slots {
		if i < existing {
			dst = append(dst, text[copied:s.value]...)
			last, copied = s.member, s.end
		} else {
			dst = layoutOf(text, last, text[0] == '[').appendLeadIn(dst, i, s.name)
		}
		if s.within == nil {
			dst = append(dst, s.text...)
			continue
		}
		dst, err = appendAssigned(dst, s.text, path+"."+s.name, s.within)
		if err != nil {
			return nil, err
		}
	}
	return append(dst, text[copied:]...), nil
}

func (c *container) add(s slot) {
	c.indexes[s.name] = len(c.slots)
	c.slots = append(c.slots, s)
}

// assign records an assignment in the slot that it belongs to.
func (c *container) assign(a Assignment) error {
	name, rest := a.Field, ""
	if a.IsPath {
		name, rest = c.firstStep(withDot(a.Field))
	}
	if _, exists := c.indexes[name]; !exists {
		end := pathEnd{walked: c.path, rest: a.Field}
		switch {
		case c.text[0] == '{':
		case arrayIndex(name) < 0:
			return end.errNeedsIndex()
		case arrayIndex(name) != len(c.slots):
			return end.errNoElement(name, len(c.slots))
		}
		c.add(slot{name: name})
	}
	s := &c.slots[c.indexes[name]]
	if rest != "" {
		a.Field = rest
		s.within = append(s.within, a)
	} else if s.text == nil || !Same(s.text, a.Value) {
		s.text = a.Value
	}
	return nil
}

// firstStep splits a path after the member in which it continues, which may be a new one. It chooses as locate does.
func (c *container) firstStep(path string) (name, rest string) {
	type reading struct {
		name, rest string
		text       []byte
	}
	readings := make([]reading, 0, 2)
	for name, rest := range firstNames(path) {
		i, exists := c.indexes[name]
		if !exists || c.slots[i].text == nil {
			continue
		}
		if rest == "" || isContainer(c.slots[i].text[0]) {
			readings = append(readings, reading{name, rest, c.slots[i].text})
		}
	}
	if len(readings) == 0 {
		return cutName(path)
	}
	chosen := 0
	if len(readings) > 1 {
		leadsToValue := func(r reading) bool { return r.rest == "" || GetOne(r.text, r.rest).Kind != Missing }
		chosen = max(slices.IndexFunc(readings, leadsToValue), 0)
	}
	return readings[chosen].name, readings[chosen].rest
}

// Parent returns the path of the object or array that holds a field. It returns "" for a top-level field, and if the last name
// is empty.
func Parent(path string) string {
	path = withDot(path)
	last := path
	for _, rest := cutName(last); rest != ""; _, rest = cutName(last) {
		last = rest
	}
	if last == "." {
		return ""
	}
	return strings.TrimSuffix(path, last)
}

// Same reports whether two JSON values differ only in white space, or are one string or number in two spellings.
func Same(a, b []byte) bool {
	kind := KindOf(a[0])
	switch {
	case kind != KindOf(b[0]):
		return false
	case bytes.Equal(a, b):
		return true
	case kind == Number:
		return SameNumber(a, b)
	case kind == String:
		return bytes.Equal(Value{String, a}.Text(), Value{String, b}.Text())
	}
	return bytes.Equal(Compact(a), Compact(b))
}

// SameNumber reports whether two texts are numbers with exactly the same value, as 1.50 and +1.5 are.
func SameNumber(a, b []byte) bool {
	var x, y decimal
	return x.parse(a) && y.parse(b) && x.compare(&y) == 0
}
