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
		c.add(name)
	}
	return c
}

// add adds a column. If several columns have the same name, only the last one gets the field.
func (c *Columns) add(name string) {
	k := c.root.add(name)
	k.wanted, k.number = true, len(c.values)
	c.values = append(c.values, Value{})
}

// Learn adds a column unless there is one with this name, and reports whether it has added one.
func (c *Columns) Learn(name []byte) bool {
	isNew := c.root.kid(name) == nil
	if isNew {
		c.add(string(name))
	}
	return isNew
}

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
