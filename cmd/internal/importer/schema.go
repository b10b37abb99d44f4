package importer

import (
	"cmp"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/engine"
	"kvsh/format/field"
)

// When a table is merged into stored JSON objects, some cells have no stored field to take their
// type from, because the field is missing or null. A schema infers the types from the other stored
// records. It also decides whether a column such as address.city is a path to a nested field, or
// the name of a top-level field.
//
// A database may hold several kinds of records, so the schema tells them apart by namespace: the
// part of a key up to its last separator, such as user: in user:7. A column takes the type of the
// first value in the row's own namespace. Failing that, it takes the type of the first value in any
// record that the schema has read, and failing that, it is text.
//
// A schema first reads a sample of the records near the first key of the table. It reads all the
// others only on demand.

const namespaceSeparators = ":/"

// namespaceOf returns a key up to and including its last separator.
// It runs for each row, and strings.LastIndexAny would take a tenth of the time of an upsert.
func namespaceOf(key string) string {
	return key[:max(strings.LastIndexByte(key, ':'), strings.LastIndexByte(key, '/'))+1]
}

// maxNamespaces limits the memory of a schema. Rows in any further namespace get the overall types.
const maxNamespaces = 1000

// namespaces collects the namespaces of the keys of a table.
type namespaces struct {
	names  map[string]bool
	common string // the longest namespace that contains all the keys
}

// add records the namespace of a key. It does not keep the bytes of key.
func (n *namespaces) add(key string) {
	name := namespaceOf(key)
	if n.names == nil {
		n.names, n.common = map[string]bool{}, strings.Clone(name)
	}
	if len(n.names) < maxNamespaces && !n.names[name] {
		n.names[strings.Clone(name)] = true
	}
	// Drop names from the end of common until it contains this key too.
	for !strings.HasPrefix(name, n.common) {
		n.common = namespaceOf(n.common[:len(n.common)-1])
	}
}

// prefix returns the key prefix of the stored records from which the schema is learned. It is
// n.common, cut before the first name that starts with a digit. Such a name identifies a single
// record, as in user:7:profile or 2026-01-31T08:00, so user:7: becomes user:.
func (n *namespaces) prefix() string {
	rest := n.common
	for rest != "" && (rest[0] < '0' || rest[0] > '9') {
		rest = rest[strings.IndexAny(rest, namespaceSeparators)+1:]
	}
	return strings.TrimSuffix(n.common, rest)
}

// A schema is what the stored records say about the columns of a table.
type schema struct {
	names     []string              // the names of the columns
	prefix    string                // the prefix of the keys that the schema reads
	dotted    map[int]*dottedColumn // by the index of the column
	isLearned bool
	isStored  []bool // for each column, whether some record has its field

	// isAllText says that the sample has no type but String, and no nested field, for any column.
	isAllText bool

	// These hold the types by column: of all records read, and of each namespace of the input.
	// untyped counts the pairs of a namespace and a column that still lack a top-level type.
	overall     []columnKinds
	byNamespace map[string][]columnKinds
	untyped     int

	nestedFields pathReader // reads the dotted columns as paths
}

// A dottedColumn has a name such as address.city or Sepal.Length.
type dottedColumn struct {
	parent     string     // the path of the object or array around the field; empty if there is none
	parentKind field.Kind // Object or List, as first seen at parent; Missing until then
	isReached  bool       // a record has a nested field at this path
	isName     bool       // a record has a top-level field with this very name
}

// columnKinds holds the type of the first non-null value of a column, both when its name is read as
// a top-level field and when it is read as a path. Missing means that no such value has been seen.
type columnKinds struct{ asName, asPath field.Kind }

func newSchema(names []string, keys *namespaces) *schema {
	s := &schema{
		names: names, prefix: keys.prefix(), dotted: map[int]*dottedColumn{}, isStored: make([]bool, len(names)),
		overall: make([]columnKinds, len(names)), byNamespace: map[string][]columnKinds{},
		untyped: len(names) * len(keys.names), isAllText: true,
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

// A pathReader returns a nested field of doc for each column, which is Missing for a column without
// a path. The values are valid until its next call.
type pathReader func(doc []byte) []field.Value

// newPathReader returns a reader that looks up the path pathOf(column) for each dotted column. It
// skips a column whose path is empty.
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

// sampleSize is how many records a sample reads on each side of the first key of a table.
const sampleSize = 100

// sample reads the records near a key, and returns the names of their fields.
func (s *schema) sample(tx engine.Tx, key string) (fields []string, _ error) {
	note := func(record []byte) {
		eachMember(record, func(name string, _ field.Value) { fields = append(fields, name) })
	}
	for _, r := range []engine.Range{{From: key}, {To: key, Reverse: true}} {
		r.Limit = sampleSize
		if err := s.read(tx, r, note); err != nil {
			return nil, err
		}
	}

	for i := range s.names {
		isText := func(kinds []columnKinds) bool { return cmp.Or(kinds[i].asName, field.String) == field.String }
		s.isAllText = s.isAllText && isText(s.overall) && !s.isPath(i)
		for _, kinds := range s.byNamespace {
			s.isAllText = s.isAllText && isText(kinds)
		}
	}
	return fields, nil
}

// checkLetterCase fails if no record of the sample has a column, but one of their fields differs from
// it only in letter case. A query for either name would miss the other records.
func (s *schema) checkLetterCase(fields []string) error {
	unknown := map[string]string{} // the columns that no record has, by their names in lower case
	for i, name := range s.names {
		if !s.isStored[i] {
			unknown[strings.ToLower(name)] = name
		}
	}
	for _, name := range fields {
		column, isUnknown := unknown[strings.ToLower(name)]
		if isUnknown && !slices.Contains(s.names, name) {
			return exit.Refusedf("the table has the column %s, but the stored records call that field %s", quote.Word(column), quote.Word(name)).
				WithHint("rename the column in the header; --on-conflict merge would add it as another field")
		}
	}
	return nil
}

// learn reads records until no later record can change the schema.
func (s *schema) learn(tx engine.Tx) error {
	if s.isLearned {
		return nil
	}
	err := s.read(tx, engine.Range{}, func([]byte) {})
	s.isLearned = err == nil
	return err
}

// read learns from the records in a range, until every column has a type. It passes each record to
// note.
func (s *schema) read(tx engine.Tx, r engine.Range, note func(record []byte)) error {
	if s.untyped == 0 {
		return nil
	}

	// These readers are new ones, because the caller may still hold the results of s.nestedFields.
	topLevel := field.NewColumns(s.names...)
	nestedOf := s.newPathReader(func(i int) string { return s.names[i] })
	parentsOf := s.newPathReader(func(i int) string { return s.dotted[i].parent })

	// If all rows are directly under the prefix, records in deeper namespaces are ignored.
	isOneNamespace := len(s.byNamespace) == 1 && s.byNamespace[s.prefix] != nil

	r.Prefix, r.Borrow = s.prefix, true
	for e, err := range tx.Scan(r) {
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

		note(e.Value)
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
		s.untyped -= learnKinds(own, fields, nested)
		if s.untyped == 0 {
			break
		}
	}
	return nil
}

// learn takes in what one record has under the column's name, at its path, and at its parent.
func (c *dottedColumn) learn(topLevel, nested, parent field.Value) {
	c.isName = c.isName || topLevel.Kind != field.Missing
	c.isReached = c.isReached || nested.Kind != field.Missing
	if parent.Kind == field.Object || parent.Kind == field.List {
		c.parentKind = cmp.Or(c.parentKind, parent.Kind)
	}
}

// learnKinds fills in the types that kinds still lacks from the top-level and nested fields of one
// record. It returns how many columns have gained a top-level type. kinds may be nil.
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

// isPath reports whether the name of a column is a path: some record has the nested field or its
// parent, and no record has a top-level field of that very name.
func (s *schema) isPath(column int) bool {
	c := s.dotted[column]
	if c == nil || c.isName {
		return false
	}
	return c.isReached || c.parentKind != field.Missing
}

// knowsPlace reports whether some record has shown if a dotted column is a name or a path.
func (s *schema) knowsPlace(column int) bool { return s.dotted[column].isName || s.isPath(column) }

// isElement reports whether the parent of a dotted column is an array.
func (s *schema) isElement(column int) bool { return s.dotted[column].parentKind == field.List }

// kindOf returns the type of a column for the row with the given key: its type in the key's
// namespace, or else its overall type, or else String.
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
