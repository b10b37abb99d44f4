package field

// This file has three ways to read the fields of many stored values. Each embeds a reader
// (reader.go), which validates a JSON object and records the wanted members in a single pass.
//
//	Set      finds given paths, such as a.b or tags.0
//	Learner  finds all fields, and gives each new one a number
//	Columns  finds given top-level members by their exact names
//
// The Values that they return may point into the text that was read.

// A Set reads a fixed list of fields from many values. Use it from one goroutine.
//
// While it validates a value, the reader finds the top-level members at which the paths start. The
// resolver (path.go) then follows the rest of each path within its member.
type Set struct {
	reader
	resolver resolver
	fields   []setField
	found    []Value // the result of Find, which is reused
}

// A setField is one of the fields of a Set.
type setField struct {
	name   string      // as the user wrote it
	path   string      // the name with a leading dot
	starts []pathStart // in order of preference
}

// A pathStart is a top-level member, and the rest of a path below it. Names may contain dots, so
// the path .a.b has two starts: the member "a.b", and the member "a" with the rest .b.
type pathStart struct {
	member *fieldNode
	rest   string
}

// minIndexedPaths is the number of nested paths from which a Set uses a memberIndex. A few scans cost less than the index.
const minIndexedPaths = 16

// NewSet returns a Set for the given paths. They may include the special names Key, for the key of
// an entry, and Whole, for a value that is not a JSON object.
func NewSet(names ...string) *Set {
	s := &Set{found: make([]Value, len(names)), resolver: resolver{crossesArrays: true}}
	s.keepsRepeats = true

	nestedPaths := 0
	for _, name := range names {
		f := setField{name: name, path: withDot(name)}
		if name != Key {
			for first, rest := range firstNames(f.path) {
				f.starts = append(f.starts, pathStart{s.root.addChild(first), rest})
			}
		}
		if len(f.starts) > 1 {
			nestedPaths++
		}
		s.fields = append(s.fields, f)
	}

	if nestedPaths >= minIndexedPaths {
		s.resolver.index = newMemberIndex()
	}
	return s
}

// Find returns the fields of an entry, in the order of the names given to NewSet. A field that the
// entry lacks has the kind Missing. The result is valid until the next call.
func (s *Set) Find(key string, value []byte) []Value {
	if s.resolver.index != nil {
		s.resolver.index.reset()
	}

	// If only the key is wanted, do not touch the value. After a sort, that would be a cache miss.
	isObject := false
	if len(s.root.children) > 0 {
		value = trimByteOrderMark(value)
		isObject = s.read(value)
	}

	for i := range s.fields {
		f := &s.fields[i]
		switch {
		case f.name == Key:
			s.found[i] = Value{Text, []byte(key)}
		case isObject:
			s.found[i] = s.findInObject(f)
		case f.name == Whole:
			s.found[i] = Parse(trimByteOrderMark(value))
		default:
			s.found[i] = findInOtherValue(value, f.path)
		}
	}
	return s.found
}

// findInObject returns a field of the object that was read last.
func (s *Set) findInObject(f *setField) Value {
	for _, start := range f.starts {
		// Search backwards, because the last member counts if a name is repeated.
		i := len(s.matches) - 1
		for i >= 0 && s.matches[i].fieldNode != start.member {
			i--
		}
		if i < 0 {
			continue
		}

		m := s.matches[i]
		if start.rest == "" {
			return s.valueOf(m)
		}
		r := &s.resolver
		r.doc, r.found = s.text, r.found[:0]
		if r.resolve(span{start: int(m.start), end: int(m.end)}, start.rest) {
			return r.value()
		}
	}
	return Value{}
}

// findInOtherValue returns a field of a value that is not a JSON object.
func findInOtherValue(value []byte, path string) Value {
	start := skip(value, 0)
	if after(value, start, '[') > 0 {
		v, _ := Get(value, path)
		return v
	}

	// A value that begins like an object but is not valid JSON is reported as unreadable, by a
	// Missing field that keeps the text; see Value.IsUnreadable. It must have a name in double
	// quotes, or in single quotes as Python prints it. A template such as {{name}} is plain text.
	if after(value, start, '{') > 0 {
		name := skip(value, start+1)
		if after(value, name, '"') > 0 || after(value, name, '\'') > 0 {
			return Value{Missing, value}
		}
	}
	return Value{}
}

// A Learner discovers the fields of values, apart from those inside arrays. It numbers the fields
// from 0 in the order in which it meets them, and names a nested field by its path, such as
// address.city. Use it from one goroutine.
type Learner struct {
	reader
	names     []string
	nameBytes int  // the total length of names
	More      bool // some fields were left out, because there are more than MaxFields or their names are too long
}

// MaxFields limits the fields of a Learner, because objects that use IDs as member names can have any number.
const MaxFields = 1000

// maxNameBytes limits the total length of the names. Each name repeats the names of the objects around it, so in a
// deep value the total grows with the square of the depth.
const maxNameBytes = 1 << 20

// NewLearner returns a Learner.
func NewLearner() *Learner {
	l := &Learner{}
	l.learn = func(parent *fieldNode, name string) *fieldNode {
		length := len(name)
		if parent != &l.root {
			length += len(l.names[parent.index]) + len(".")
		}
		if len(l.names) >= MaxFields || l.nameBytes+length > maxNameBytes {
			l.More = true
			return nil
		}
		return l.add(parent, name)
	}
	return l
}

// add gives a new field its number.
func (l *Learner) add(parent *fieldNode, name string) *fieldNode {
	child := parent.addChild(name)
	child.index = len(l.names)
	switch {
	case parent != &l.root:
		name = l.names[parent.index] + "." + name
	case name == Key:
		// The dot tells a member named "key" from the key of the entry.
		name = "." + name
	}
	l.names = append(l.names, name)
	l.nameBytes += len(name)
	return child
}

// Each calls f with each field of a value and its number. A nested object is represented by its own
// fields. It is passed to f itself only if no fields are known for it, from this or an earlier
// value.
func (l *Learner) Each(value []byte, f func(number int, v Value)) {
	value = trimByteOrderMark(value)
	if !l.read(value) {
		// A value that is not an object is the single field Whole. That field is added even beyond
		// MaxFields, or such values would not show at all.
		child := l.root.child([]byte(Whole))
		if child == nil {
			child = l.add(&l.root, Whole)
		}
		f(child.index, Parse(value).Line(Whole))
		return
	}

	for _, m := range l.matches {
		v := l.valueOf(m)
		if v.Kind != Object || len(m.children) == 0 {
			f(m.index, v)
		}
	}
}

// Names returns the names of the fields by their numbers.
func (l *Learner) Names() []string { return l.names }

// Columns reads the top-level fields of objects by their exact names, in time that does not depend on the number of
// names. Use it from one goroutine.
type Columns struct {
	reader
	values []Value
}

// NewColumns returns the columns with the given names.
func NewColumns(names ...string) *Columns {
	// The reader need not drop repeated names, because Find lets a later match replace an earlier
	// one.
	c := &Columns{keepsRepeats: true}
	for _, name := range names {
		c.add(name)
	}
	return c
}

// add adds a column. If several columns have the same name, only the last one gets the field.
func (c *Columns) add(name string) {
	child := c.root.addChild(name)
	child.index = len(c.values)
	c.values = append(c.values, Value{})
}

// Learn adds a column unless there is one with this name, and reports whether it has added one.
func (c *Columns) Learn(name []byte) bool {
	isNew := c.root.child(name) == nil
	if isNew {
		c.add(string(name))
	}
	return isNew
}

// Check reports whether text is a JSON object, and if so, whether each of its fields has a column.
func (c *Columns) Check(text []byte) (isObject, fits bool) {
	isObject = c.read(text)
	return isObject, isObject && !c.skippedField
}

// Find returns the fields of an object in the order of the columns. They are valid until the next call.
func (c *Columns) Find(text []byte) (values []Value, isObject bool) {
	clear(c.values)
	if !c.read(text) {
		return c.values, false
	}
	for _, m := range c.matches {
		c.values[m.index] = c.valueOf(m)
	}
	return c.values, true
}
