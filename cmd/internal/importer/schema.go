package importer

import (
	"cmp"
	"strings"

	"kvsh/engine"
	"kvsh/format/field"
)

const namespaceSeparators = ":/"

// namespaceOf returns a key up to and including its last separator.
func namespaceOf(key string) string { return key[:strings.LastIndexAny(key, namespaceSeparators)+1] }

// maxNamespaces limits the memory of a schema. The rows in further namespaces take the types of the whole table.
const maxNamespaces = 1000

// namespaces collects the namespaces of the keys of a table.
type namespaces struct {
	names  map[string]bool
	common string // the longest namespace that contains all the keys
}

// add does not keep the bytes of key.
func (n *namespaces) add(key string) {
	name := namespaceOf(key)
	if n.names == nil {
		n.names, n.common = map[string]bool{}, strings.Clone(name)
	}
	if len(n.names) < maxNamespaces && !n.names[name] {
		n.names[strings.Clone(name)] = true
	}
	for !strings.HasPrefix(name, n.common) {
		n.common = namespaceOf(n.common[:len(n.common)-1])
	}
}

// prefix returns the prefix of the records that belong with the table. It ends before the first name that starts with a digit,
// because such a name identifies one record, as in user:7:profile or 2026-01-31T08:00.
func (n *namespaces) prefix() string {
	rest := n.common
	for rest != "" && (rest[0] < '0' || rest[0] > '9') {
		rest = rest[strings.IndexAny(rest, namespaceSeparators)+1:]
	}
	return strings.TrimSuffix(n.common, rest)
}

// A schema is what the stored records say about the columns of a table: their types, and whether a dotted name is a path. Finding
// that out takes a scan, so it is done only once a cell needs it.
type schema struct {
	names     []string
	prefix    string
	dotted    map[int]*dottedColumn // by the index of the column
	isLearned bool
	isStored  []bool // for each column, whether some record has its field

	overall     []columnKinds
	byNamespace map[string][]columnKinds

	nestedFields pathReader // reads the dotted columns as paths
}

// A dottedColumn has a name such as address.city or Sepal.Length.
type dottedColumn struct {
	parent     string     // empty if the name cannot have one
	parentKind field.Kind // of the first parent that is an object or an array
	isReached  bool       // the name leads to a value as a path
	isName     bool       // a record has a top-level field with this very name
}

// columnKinds has the type of the first value in a column, for both readings of its name.
type columnKinds struct{ asName, asPath field.Kind }

func newSchema(names []string, keys *namespaces) *schema {
	s := &schema{
		names: names, prefix: keys.prefix(), dotted: map[int]*dottedColumn{}, isStored: make([]bool, len(names)),
		overall: make([]columnKinds, len(names)), byNamespace: map[string][]columnKinds{},
	}
	for name := range keys.names {
		s.byNamespace[name] = make([]columnKinds, len(names))
	}
	for i, name := range names {
		if strings.Contains(name, ".") {
			s.dotted[i] = &dottedColumn{parent: field.Parent(name)}
		}
	}
	s.nestedFields = s.newPathReader(func(i int) string { return names[i] })
	return s
}

// A pathReader returns one value for each column. They are valid until its next call.
type pathReader func(doc []byte) []field.Value

// newPathReader returns a reader of the path that pathOf gives each dotted column. It skips empty paths.
func (s *schema) newPathReader(pathOf func(column int) string) pathReader {
	var columns []int
	var paths []string
	for i := range s.dotted {
		if pathOf(i) != "" {
			columns, paths = append(columns, i), append(paths, pathOf(i))
		}
	}
	set, values := field.NewSet(paths...), make([]field.Value, len(s.names))
	return func(doc []byte) []field.Value {
		for n, v := range set.Find("", doc) {
			values[columns[n]] = v
		}
		return values
	}
}

func (s *schema) isDotted(column int) bool { return s.dotted[column] != nil }

// learn reads records until no later record can change the schema. It must precede any use of isStored, isPath, isElement and kindOf.
func (s *schema) learn(tx engine.Tx) error {
	if s.isLearned {
		return nil
	}

	topLevel := field.NewColumns(s.names...)
	nestedOf := s.newPathReader(func(i int) string { return s.names[i] })
	parentsOf := s.newPathReader(func(i int) string { return s.dotted[i].parent })
	isOneNamespace := len(s.byNamespace) == 1 && s.byNamespace[s.prefix] != nil
	untyped := len(s.names) * len(s.byNamespace)

	for e, err := range tx.Scan(engine.Range{Prefix: s.prefix, Borrow: true}) {
		if err != nil {
			return err
		}
		own := s.byNamespace[namespaceOf(e.Key)]
		if own == nil && isOneNamespace {
			continue
		}
		fields, isObject := topLevel.Find(e.Value)
		if !isObject {
			continue
		}

		nested, parents := nestedOf(e.Value), parentsOf(e.Value)
		for i, c := range s.dotted {
			c.learn(fields[i], nested[i], parents[i])
		}
		for i := range s.names {
			if fields[i].Kind != field.Missing || nested[i].Kind != field.Missing {
				s.isStored[i] = true
			}
		}

		learnKinds(s.overall, fields, nested)
		untyped -= learnKinds(own, fields, nested)
		if untyped == 0 {
			break
		}
	}

	s.isLearned = true
	return nil
}

func (c *dottedColumn) learn(topLevel, nested, parent field.Value) {
	c.isName = c.isName || topLevel.Kind != field.Missing
	c.isReached = c.isReached || nested.Kind != field.Missing
	if parent.Kind == field.Object || parent.Kind == field.List {
		c.parentKind = cmp.Or(c.parentKind, parent.Kind)
	}
}

// learnKinds gives the columns without a type the types of one record. It returns how many top-level fields have got their type.
func learnKinds(kinds []columnKinds, fields, nested []field.Value) (learned int) {
	for i := range kinds {
		k := &kinds[i]
		if k.asName == field.Missing && !isGap(fields[i]) {
			k.asName = fields[i].Kind
			learned++
		}
		if k.asPath == field.Missing && !isGap(nested[i]) {
			k.asPath = nested[i].Kind
		}
	}
	return learned
}

// isPath reports whether records have the parent of a column, and none has a field of that very name.
func (s *schema) isPath(column int) bool {
	c := s.dotted[column]
	if c == nil || c.isName {
		return false
	}
	return c.isReached || c.parentKind != field.Missing
}

// isElement reports whether the parent of a dotted column is an array.
func (s *schema) isElement(column int) bool { return s.dotted[column].parentKind == field.List }

// kindOf returns the type of a column in the namespace of a key, or else in the whole table. Without either, it is String.
func (s *schema) kindOf(key []byte, column int) field.Kind {
	var own columnKinds
	if kinds, ok := s.byNamespace[namespaceOf(string(key))]; ok {
		own = kinds[column]
	}
	if s.isPath(column) {
		return cmp.Or(own.asPath, s.overall[column].asPath, field.String)
	}
	return cmp.Or(own.asName, s.overall[column].asName, field.String)
}
