package field

// A Set reads a fixed list of fields from many values. Use it from one goroutine.
//
// Its reader finds the top-level members at which the paths start while it validates a value. The resolver continues from
// there.
type Set struct {
	reader
	resolver resolver
	fields   []setField
	found    []Value
}

// A setField is one of the fields of a Set.
type setField struct {
	name   string // as the user wrote it
	path   string
	starts []pathStart // in order of preference
}

// A pathStart is a top-level member, and the rest of a path below it.
type pathStart struct {
	member *fieldNode
	rest   string
}

// minIndexedPaths is the number of nested paths from which a Set uses a memberIndex. A few scans cost less than the index.
const minIndexedPaths = 16

// NewSet returns a Set for the given paths, which may include Key and Whole.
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

// Find returns the fields in the order of their names. They are valid until the next call.
func (s *Set) Find(key string, value []byte) []Value {
	if s.resolver.index != nil {
		s.resolver.index.reset()
	}
	isObject := false
	if len(s.root.children) > 0 { // otherwise leave the value alone: after a sort, touching it is a cache miss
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
		i := len(s.matches) - 1 // of a repeated name, the last member counts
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
	// An object starts with a quoted name. Python prints it in single quotes. Templates such as {{name}} have none.
	if after(value, start, '{') > 0 {
		name := skip(value, start+1)
		if after(value, name, '"') > 0 || after(value, name, '\'') > 0 {
			return Value{Missing, value}
		}
	}
	return Value{}
}

// A Learner discovers the fields of values, apart from those inside arrays. Use it from one goroutine.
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
		name = "." + name
	}
	l.names = append(l.names, name)
	l.nameBytes += len(name)
	return child
}

// Each calls f with each field of a value and its number. A nested object is represented by its own fields, if it has any.
func (l *Learner) Each(value []byte, f func(number int, v Value)) {
	value = trimByteOrderMark(value)
	if !l.read(value) {
		child := l.root.child([]byte(Whole))
		if child == nil {
			child = l.add(&l.root, Whole) // even beyond MaxFields, or these values would not show at all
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
	c := &Columns{reader: reader{keepsRepeats: true}} // in Find, the later match replaces the earlier one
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
