package field

// Columns reads the top-level fields of objects by their exact names, in time that does not depend on the number of
// names. Use it from one goroutine.
type Columns struct {
	reader
	values []Value
}

// NewColumns returns the columns with the given names.
func NewColumns(names ...string) *Columns {
	c := &Columns{reader: reader{keepsRepeats: true}} // in Find, the later hit replaces the earlier one
	for _, name := range names {
		c.Add(name)
	}
	return c
}

// Add adds a column. If several columns have the same name, only the last one gets the field.
func (c *Columns) Add(name string) {
	k := c.root.add(name)
	k.wanted, k.number = true, len(c.values)
	c.values = append(c.values, Value{})
}

// Len returns the number of columns.
func (c *Columns) Len() int { return len(c.values) }

// Check reports whether text is a JSON object, and if so, whether each of its fields has a column.
func (c *Columns) Check(text []byte) (isObject, fits bool) {
	isObject = c.read(text)
	return isObject, isObject && !c.skipped
}

// Find returns the fields of an object in the order of the columns. They are valid until the next call.
func (c *Columns) Find(text []byte) (values []Value, isObject bool) {
	clear(c.values)
	if !c.read(text) {
		return c.values, false
	}
	for _, h := range c.hits {
		c.values[h.number] = c.valueOf(h)
	}
	return c.values, true
}
