package tomlfile

import (
	"bytes"
	"time"

	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/files/internal/codec"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// This file builds a tree from TOML and writes the tree as JSON. The parser of go-toml checks the
// syntax and yields one expression at a time: a header, which selects the current table
// (builder.open), or a pair, which is added to that table (builder.assign).
//
// The library also has a decoder, but it compares each name with all earlier ones, which takes
// quadratic time. So the decoder only checks dates and times, and the tree itself enforces TOML's
// rules against defining a name twice; see kind. TestAgreesWithDecoder checks that both accept the
// same files.

// maxDepth limits the nesting of tables and arrays. It is the depth to which JSON may be nested.
const maxDepth = 10_000

// A node is a table, an array or a scalar.
type node struct {
	kind     kind
	depth    int32   // the number of tables and arrays around it
	name     string  // empty for an element of an array
	json     string  // the text of a scalar
	children []*node // in the order of the file
}

// A kind says how a node was defined, which decides what may be added to it later.
type kind uint8

const (
	undefined     kind = iota // it has just been added
	scalar                    // a = 1
	array                     // a = []
	inlineTable               // a = {}
	dottedTable               // a in a.b = 1
	implicitTable             // a in [a.b]
	headerTable               // [a], or an element of a tableArray
	tableArray                // [[a]]
)

// A builder turns the expressions of a file into a tree.
type builder struct {
	parser  unstable.Parser
	fields  map[fieldName]*node // the fields of all tables; a map for each would take much more memory
	scratch []byte              // reused for each scalar
}

// A fieldName identifies a field by its table and its name.
type fieldName struct {
	table *node
	name  string
}

// parse returns the root table of a file. Its error is an *unstable.ParserError.
func parse(text []byte) (*node, error) {
	b := builder{fields: map[fieldName]*node{}}
	b.parser.Reset(text)
	root := &node{kind: headerTable}
	table := root

	// The parser keeps the buffer of its longest expression, which becomes garbage only at the end.
	longest := 0
	defer func() { freeGarbage(longest) }()

	for b.parser.NextExpression() {
		var err error
		expression := b.parser.Expression()
		if expression.Kind == unstable.KeyValue {
			size := int(expression.Raw.Length)
			longest = max(longest, size)
			freeGarbage(size) // release the buffers that the parser has outgrown
			err = b.assign(table, expression)
		} else {
			table, err = b.open(root, expression)
		}
		if err != nil {
			return nil, err
		}
	}
	return root, b.parser.Error()
}

// open returns the table that the header [a.b] or [[a.b]] starts.
func (b *builder) open(root *node, header *unstable.Node) (*node, error) {
	n, key, err := b.walk(root, header)
	if err != nil {
		return nil, err
	}

	// [[a]] appends a table to the array a. [a] defines a table, which so far may exist only as the
	// prefix of another header.
	isElement := header.Kind == unstable.ArrayTable
	switch {
	case isElement && (n.kind == undefined || n.kind == tableArray):
		n.kind = tableArray
		n = n.add("")
	case isElement, n.kind != undefined && n.kind != implicitTable:
		return nil, b.redefinedError(key)
	}
	n.kind = headerTable
	return n, b.checkDepth(n, key)
}

// assign adds the pair a.b = value to a table.
func (b *builder) assign(table *node, pair *unstable.Node) error {
	n, key, err := b.walk(table, pair)
	if err != nil {
		return err
	}
	if n.kind != undefined {
		return b.redefinedError(key)
	}
	return b.define(n, key, pair.Value())
}

// walk follows the dotted key of a header or a pair, starting at a table, and adds the nodes that
// are missing. It returns the last node, and the part of the key that names it.
func (b *builder) walk(table *node, expression *unstable.Node) (n *node, key *unstable.Node, err error) {
	isHeader := expression.Kind != unstable.KeyValue
	n = table
	for parts := expression.Key(); parts.Next(); {
		key = parts.Node()
		n = b.field(n, string(key.Data))
		if parts.IsLast() {
			break
		}
		n = n.enter(isHeader)
		if n == nil {
			return nil, nil, b.redefinedError(key)
		}
		if err := b.checkDepth(n, key); err != nil {
			return nil, nil, err
		}
	}
	return n, key, nil
}

// enter returns the table in which to look up the next part of a dotted key, where n is the part
// before the dot. It returns nil if TOML does not allow n to be extended. isHeader tells a header,
// [n.b], from a pair, n.b = 1. A header may pass through more kinds of tables, and refers to the
// latest element of an array of tables.
func (n *node) enter(isHeader bool) *node {
	switch {
	case n.kind == undefined && isHeader:
		n.kind = implicitTable
		return n
	case n.kind == undefined, n.kind == dottedTable:
		n.kind = dottedTable
		return n
	case isHeader && (n.kind == implicitTable || n.kind == headerTable):
		return n
	case isHeader && n.kind == tableArray:
		return n.children[len(n.children)-1]
	}
	return nil
}

// field returns the named field of a table, and adds it if it is missing.
func (b *builder) field(table *node, name string) *node {
	n := b.fields[fieldName{table, name}]
	if n == nil {
		n = table.add(name)
		b.fields[fieldName{table, name}] = n
	}
	return n
}

func (n *node) add(name string) *node {
	child := &node{name: name, depth: n.depth + 1}
	n.children = append(n.children, child)
	return child
}

// define gives n a value, including any nested values. key is the nearest name, for errors.
func (b *builder) define(n *node, key, value *unstable.Node) (err error) {
	switch value.Kind {
	case unstable.InlineTable:
		n.kind, err = inlineTable, b.checkDepth(n, key)
		for pairs := value.Children(); err == nil && pairs.Next(); {
			err = b.assign(n, pairs.Node())
		}
	case unstable.Array:
		n.kind, err = array, b.checkDepth(n, key)
		for elements := value.Children(); err == nil && elements.Next(); {
			err = b.define(n.add(""), key, elements.Node())
		}
	default:
		n.kind = scalar
		n.json, err = b.scalarJSON(value)
	}
	return err
}

// scalarJSON returns a scalar as JSON. A number is not converted, so it may have any number of
// digits. A date, or a number in a spelling that JSON lacks, becomes a string.
func (b *builder) scalarJSON(value *unstable.Node) (string, error) {
	switch value.Kind {
	case unstable.Bool, unstable.Integer, unstable.Float:
		if value.Kind == unstable.Bool || field.IsNumber(value.Data) {
			return string(value.Data), nil
		}
	case unstable.DateTime, unstable.LocalDateTime, unstable.LocalDate, unstable.LocalTime:
		if b.checkTime(value) != nil {
			return "", unstable.NewParserError(b.parser.Raw(value.Raw), "invalid date or time")
		}
	}
	b.scratch = format.AppendJSON(b.scratch[:0], value.Data)
	return string(b.scratch), nil
}

// checkTime returns an error if a date or time does not exist. Only a time with an offset needs the
// decoder, which is much slower.
func (b *builder) checkTime(value *unstable.Node) error {
	switch value.Kind {
	case unstable.LocalDate:
		return new(toml.LocalDate).UnmarshalText(value.Data)
	case unstable.LocalTime:
		return new(toml.LocalTime).UnmarshalText(value.Data)
	case unstable.LocalDateTime:
		return new(toml.LocalDateTime).UnmarshalText(value.Data)
	}

	// The decoder needs a document, so make one with a single pair.
	b.scratch = append(append(b.scratch[:0], "A="...), value.Data...)
	return toml.Unmarshal(b.scratch, new(struct{ A time.Time }))
}

// checkDepth returns an error if the table or array n is nested too deeply. key is the nearest
// name.
func (b *builder) checkDepth(n *node, key *unstable.Node) error {
	if n.depth >= maxDepth {
		return unstable.NewParserError(b.parser.Raw(key.Raw), "values are nested more than 10,000 deep")
	}
	return nil
}

func (b *builder) redefinedError(key *unstable.Node) error {
	return unstable.NewParserError(b.parser.Raw(key.Raw), "%s is already defined", format.QuoteStart(key.Data))
}

func (n *node) appendJSON(dst []byte) []byte {
	switch n.kind {
	case scalar:
		return append(dst, n.json...)
	case array, tableArray:
		dst = append(dst, '[')
		for _, element := range n.children {
			dst = append(element.appendJSON(dst), ',')
		}
		return append(bytes.TrimSuffix(dst, []byte{','}), ']')
	}
	dst = append(dst, '{')
	for _, child := range n.children {
		dst = child.appendJSON(codec.AppendName(dst, child.name))
	}
	return append(dst, '}')
}
