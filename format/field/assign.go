package field

// This file sets many fields of a JSON document in one pass. Like Put, it splices the text, so
// every other byte stays as it is.
//
// It works on one object or array at a time. First it hands each assignment to the member with
// which its path begins. Then it writes the members, and recurses into those with assignments
// inside them. For example, b.y=3, a=2 and c=4 turn {"a": 1, "b": {"x": 1}} into:
//
//	{"a": 2,                  a has a new value
//	 "b": {"x": 1,"y": 3},    b has the assignment y=3 inside it
//	 "c": 4}                  c is a new member, laid out like the last old one
//
// path.go defines paths, in which each name follows a dot, and the type member, which has the
// offsets of a name and its value.

// An Assignment gives a field a new value.
type Assignment struct {
	// Field is a path if IsPath is set, and otherwise the exact name of a top-level member.
	Field  string
	IsPath bool

	// Value must be valid JSON.
	Value []byte

	// IsElement says that the parent of the field should be an array rather than an object, if it
	// is missing or null and has to be created.
	IsElement bool
}

// AppendAssigned appends doc to dst with the assignments applied. Unlike a Put for each of them, it
// copies doc only once. A field keeps its spelling, such as 1.50, if Same finds the new value
// equal. An assignment to a field takes effect before the assignments to paths within it.
func AppendAssigned(dst, doc []byte, assignments []Assignment) ([]byte, error) {
	root, err := rootOf(doc)
	if err != nil {
		return nil, err
	}
	dst = append(dst, doc[:root.start]...)
	dst, err = appendAssigned(dst, doc[root.start:root.end], "", assignments)
	return append(dst, doc[root.end:]...), err
}

// appendAssigned appends value with the assignments applied. value is nil if it does not exist yet.
// path says where it is in the document, for error messages.
func appendAssigned(dst, value []byte, path string, assignments []Assignment) ([]byte, error) {
	if value == nil || KindOf(value[0]) == Null {
		value = emptyContainerFor(assignments[0])
	}
	if !isContainer(value[0]) {
		return nil, pathEnd{walked: path}.errNotObject(KindOf(value[0]))
	}

	const typicalMembers = 8
	c := container{text: value, path: path, slots: make([]slot, 0, typicalMembers), indexByName: map[string]int{}}
	eachNamedMember(value, 0, func(name string, m member) {
		c.addSlot(slot{name: name, original: m, value: value[m.value:m.end]})
	})
	for _, a := range assignments {
		if err := c.assign(a); err != nil {
			return nil, err
		}
	}
	return c.appendTo(dst)
}

// emptyContainerFor returns the container to create for an assignment whose path begins in it.
func emptyContainerFor(a Assignment) []byte {
	if a.IsElement && Parent(a.Field) == "" {
		return []byte("[]")
	}
	return []byte("{}")
}

// A container is an object or an array, with the changes to its members.
type container struct {
	text []byte // the original JSON
	path string

	// slots has the original members in their order, followed by the new ones.
	slots []slot

	// indexByName finds a slot. If an object has a name twice, the last member counts.
	indexByName map[string]int
}

// A slot is a member of a container, with its changes.
type slot struct {
	// name is the name of a member, or the index of an element.
	name string

	// original is the position of the member in the text of the container, unless isNew is set.
	original member
	isNew    bool

	// value is nil for a new member that has only inner assignments.
	value []byte

	// inner has the assignments within the value, with paths that are relative to it.
	inner []Assignment
}

func (c *container) isArray() bool { return c.text[0] == '[' }

func (c *container) addSlot(s slot) {
	c.indexByName[s.name] = len(c.slots)
	c.slots = append(c.slots, s)
}

// assign records an assignment in the slot with which its path begins. It adds that slot if
// necessary.
func (c *container) assign(a Assignment) error {
	name, rest := a.Field, ""
	if a.IsPath {
		name, rest = c.splitPath(withDot(a.Field))
	}
	if _, exists := c.indexByName[name]; !exists {
		if err := c.checkNewName(name, a.Field); err != nil {
			return err
		}
		c.addSlot(slot{name: name, isNew: true})
	}

	s := &c.slots[c.indexByName[name]]
	switch {
	case rest != "":
		a.Field = rest
		s.inner = append(s.inner, a)
	case s.value == nil || !Same(s.value, a.Value):
		s.value = a.Value
	}
	return nil
}

// checkNewName checks that the first name of path can be added. An array can only grow at its end.
func (c *container) checkNewName(name, path string) error {
	if !c.isArray() {
		return nil
	}
	index, end := arrayIndex(name), pathEnd{walked: c.path, rest: path}
	if index < 0 {
		return end.errNeedsIndex()
	}
	if index != len(c.slots) {
		return end.errNoElement(name, len(c.slots))
	}
	return nil
}

// splitPath splits a path into the name of a member and the path within that member.
//
// A name may contain dots, so .a.b.c can begin with the member "a.b.c", "a.b" or "a". Like Put,
// splitPath considers the members that exist, from the longest name to the shortest, and chooses:
//
//  1. the first in which the rest of the path exists too, or else
//  2. the first in which the rest could be created, because it is an object or an array, or else
//  3. the first name of the path by itself, here "a", whether it exists or not.
func (c *container) splitPath(path string) (name, rest string) {
	type candidate struct {
		name, rest string
		value      []byte
	}
	candidates := make([]candidate, 0, 2)
	for name, rest := range firstNames(path) {
		i, exists := c.indexByName[name]
		if !exists || c.slots[i].value == nil {
			continue
		}
		value := c.slots[i].value
		if rest == "" || isContainer(value[0]) {
			candidates = append(candidates, candidate{name, rest, value})
		}
	}
	if len(candidates) == 0 {
		return cutName(path)
	}

	// A single candidate wins under either rule, which saves a search in its value.
	if len(candidates) > 1 {
		for _, next := range candidates {
			if next.rest == "" || GetOne(next.value, next.rest).Kind != Missing {
				return next.name, next.rest
			}
		}
	}
	return candidates[0].name, candidates[0].rest
}

// appendTo appends the container with its changes to dst.
func (c *container) appendTo(dst []byte) ([]byte, error) {
	// Each original member is preceded by its original comma, name and white space. A new member
	// imitates those of the last original member.
	var lastOriginal member
	dst = append(dst, c.text[0])
	copiedUpTo := len("{")
	for i := range c.slots {
		s := &c.slots[i]
		if s.isNew {
			dst = layoutOf(c.text, lastOriginal, c.isArray()).appendLeadIn(dst, i, s.name)
		} else {
			dst = append(dst, c.text[copiedUpTo:s.original.value]...)
			lastOriginal, copiedUpTo = s.original, s.original.end
		}

		if len(s.inner) == 0 {
			dst = append(dst, s.value...)
			continue
		}
		var err error
		dst, err = appendAssigned(dst, s.value, c.path+"."+s.name, s.inner)
		if err != nil {
			return nil, err
		}
	}

	// What remains is the closing bracket, with any white space before it.
	return append(dst, c.text[copiedUpTo:]...), nil
}
