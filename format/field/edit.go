package field

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Put, Delete, Remove and Omit change fields of a JSON object or array. They splice the text, so
// every other byte stays as it is, including white space, the order of names and the spelling of
// numbers.
//
// Put and Delete first call locate, which follows the path as far as it exists. In {"a":{"b":1}},
// the path a.c.d ends at the object {"b":1}, with .a walked and .c.d left. Put then creates the
// rest, which gives {"a":{"b":1,"c":{"d":…}}}. Delete returns ErrMissing.
//
// path.go defines the syntax of paths, in which each name follows a dot. It also defines span and
// member, which hold offsets into the document.

// A pathEnd is the deepest existing value that a path reaches in a document.
type pathEnd struct {
	span
	walked string // the path to that value
	rest   string // the rest of the path; empty if the value is the field itself

	// last is the last member of the value, if that is an object and locateName has seen it.
	last member
}

// locate follows a path as far as it exists. Unlike Get, it enters an array only by an index,
// because a change applies to a single value.
func locate(doc []byte, path string) (pathEnd, error) {
	path = withDot(path)
	if p, ok := locateName(doc, path); ok {
		return p, nil
	}
	return locatePath(doc, path)
}

// locateName is a shortcut for locatePath, which reads doc up to three times. It needs one pass, but
// returns false unless the path is a single name without quotes, and doc is a valid object.
func locateName(doc []byte, path string) (p pathEnd, ok bool) {
	name := path[len("."):]
	if name == "" || name[0] == '"' || strings.Contains(name, ".") {
		return p, false
	}

	var found, last member
	isObject := checkObject(doc, func(m member) {
		last = m
		if string(m.name(doc)) == name {
			found = m
		}
	})
	if !isObject {
		return p, false
	}

	start := skip(doc, 0)
	if found != (member{}) {
		return pathEnd{span: span{found.value, found.end, start}, walked: path}, true
	}
	return pathEnd{start: start, end: bytes.LastIndexByte(doc, '}') + 1, rest: path, last: last}, true
}

func locatePath(doc []byte, path string) (pathEnd, error) {
	root, err := rootOf(doc)
	if err != nil {
		return pathEnd{}, err
	}

	r := resolver{doc: doc}
	if r.resolve(root, path) {
		return pathEnd{span: r.found[0], walked: path}, nil
	}
	if strings.HasSuffix(path, ".") {
		return pathEnd{}, errEmptyName
	}

	// The field does not exist, so descend one member at a time.
	p := pathEnd{span: root, rest: path}
	for isContainer(doc[p.start]) {
		// Prefer the longest name, but pass over a name with dots unless its value is a container.
		// So the member "a.b":1 does not keep Put from creating a.b.c.
		_, afterFirstName := cutName(p.rest)
		steps := appendSteps(nil, doc, p.start, p.rest)
		i := slices.IndexFunc(steps, func(s step) bool { return isContainer(doc[s.start]) || s.rest == afterFirstName })
		if i < 0 {
			break
		}
		p.span, p.rest = steps[i].span, steps[i].rest
		p.walked = strings.TrimSuffix(path, p.rest)
	}
	return p, nil
}

// crossesArray reports whether the path goes on into an array without an index.
func (p pathEnd) crossesArray(doc []byte) bool {
	if p.rest == "" || doc[p.start] != '[' {
		return false
	}
	name, _ := cutName(p.rest)
	return arrayIndex(name) < 0
}

// describe names the value at p in an error message.
func (p pathEnd) describe() string {
	if p.walked == "" {
		return "the value"
	}
	return strconv.Quote(p.walked[len("."):])
}

func (p pathEnd) errNeedsIndex() error {
	example := p.walked + ".0" + p.rest
	return fmt.Errorf("%s is an array; name one element, as in %q", p.describe(), example[len("."):])
}

func (p pathEnd) errNotObject(kind Kind) error {
	return fmt.Errorf("%s is %s, not an object", p.describe(), kind.Describe())
}

func (p pathEnd) errNoElement(index string, count int) error {
	return fmt.Errorf("%s has no element %s; the index %d appends to it", p.describe(), index, count)
}

// Put returns a copy of doc in which a field is set to the JSON text that change returns. change
// receives the current field, which may be Missing. Put creates the objects on the path that are
// missing or null. The index after the last element of an array appends to it.
func Put(doc []byte, path string, change func(old Value) ([]byte, error)) ([]byte, error) {
	p, err := locate(doc, path)
	if err != nil {
		return nil, err
	}
	names, err := namesToCreate(make([]string, 0, 1), p.rest)
	if err != nil {
		return nil, err
	}

	var old Value
	reached := p.valueIn(doc)
	switch {
	case len(names) == 0:
		old = reached
	case p.crossesArray(doc):
		return nil, p.errNeedsIndex()
	case !isContainer(doc[p.start]) && reached.Kind != Null:
		return nil, p.errNotObject(reached.Kind)
	}

	value, err := change(old)
	if err != nil {
		return nil, err
	}

	// Either add a member to a container, or replace the value at p. That value is the field
	// itself, or a null in place of a missing object.
	if len(names) > 0 && isContainer(doc[p.start]) {
		doc, err = appendMember(doc, p, names[0], wrapInObjects(names[1:], value))
	} else {
		doc = slices.Concat(doc[:p.start], wrapInObjects(names, value), doc[p.end:])
	}
	if err != nil {
		return nil, err
	}

	// The document and the new value are valid JSON, so only their combined depth can be wrong.
	// Each level takes some bytes, so a short document needs no check.
	if len(doc) <= maxDepth {
		return doc, nil
	}
	if _, err := rootOf(doc); err != nil {
		return nil, fmt.Errorf("the value would be nested more than %d levels deep", maxDepth)
	}
	return doc, nil
}

// CheckPath returns the error of Put for a path with an empty name, or in another language's syntax.
func CheckPath(path string) error {
	_, err := namesToCreate(nil, withDot(path))
	return err
}

// namesToCreate splits the part of a path that does not exist yet, and appends it to names. It
// refuses the path syntax of other languages, such as a[0], which would otherwise become part of a
// member's name.
func namesToCreate(names []string, path string) ([]string, error) {
	for path != "" {
		name, rest, isQuoted := cutQuotedName(path)
		if !isQuoted {
			name, rest = cutName(path)
		}

		// A name in double quotes may contain anything, so only the other names are checked.
		switch {
		case isQuoted:
		case name == "":
			return nil, errEmptyName
		case hasIndexInBrackets(name):
			return nil, errors.New("an element of an array is written a.0, not a[0]")
		case hasForeignQuoting(name, rest):
			return nil, errors.New(`a name with a dot or other punctuation is written in double quotes, as in a."b.c"`)
		}
		names = append(names, name)
		path = rest
	}
	return names, nil
}

// hasIndexInBrackets reports whether a name ends as a[0] or a[] do in jq.
func hasIndexInBrackets(name string) bool {
	_, rest, isOpened := strings.CutLast(name, "[")
	index, isClosed := strings.CutSuffix(rest, "]")
	return isOpened && isClosed && strings.Trim(index, "-*0123456789") == ""
}

// hasForeignQuoting reports whether name, which is followed by rest, is the start of a["b"], b\.c, 'b.c' or [b.c].
func hasForeignQuoting(name, rest string) bool {
	if strings.Contains(name, `["`) || strings.Contains(name, `['`) {
		return true
	}
	if rest == "" {
		return false
	}
	escapesDot := strings.HasSuffix(name, `\`)
	opensQuote := strings.ContainsAny(name[:1], "\"'`") && strings.Count(name, name[:1]) == 1
	opensBracket := strings.Count(name, "[") > strings.Count(name, "]")
	return escapesDot || opensQuote || opensBracket
}

// wrapInObjects wraps value in one object for each name.
func wrapInObjects(names []string, value []byte) (text []byte) {
	if len(names) == 0 {
		return value
	}
	for _, name := range names {
		text = append(append(append(text, '{'), Quote(name)...), ':')
	}
	return append(append(text, value...), strings.Repeat("}", len(names))...)
}

// appendMember adds a member to the end of the container at p, and lays it out like the member before it.
func appendMember(doc []byte, p pathEnd, name string, value []byte) ([]byte, error) {
	// In an object, it matters only whether count is 0.
	last, count := p.last, 1
	if last == (member{}) {
		count = 0
		eachMember(doc, p.start, func(m member) { last, count = m, count+1 })
	}
	isArray := doc[p.start] == '['
	if isArray && arrayIndex(name) != count {
		return nil, p.errNoElement(name, count)
	}

	at := max(last.end, p.start+1)
	const typicalPunctuation = len(`, "": `)
	result := make([]byte, 0, len(doc)+len(name)+len(value)+typicalPunctuation)
	result = layoutOf(doc, last, isArray).appendLeadIn(append(result, doc[:at]...), count, name)
	return append(append(result, value...), doc[at:]...), nil
}

// A layout is the white space and punctuation of an existing member, which a new member imitates.
type layout struct {
	indent, colon []byte // the text before the member, and between its name and value
	isElement     bool   // the member is in an array, so it has no name
}

// layoutOf returns the layout of a member, or a compact layout for the zero member.
func layoutOf(doc []byte, m member, isElement bool) layout {
	if m == (member{}) {
		return layout{colon: []byte(":"), isElement: isElement}
	}
	// In valid JSON, the only bytes up to a space are white space.
	indentStart := m.start
	for doc[indentStart-1] <= ' ' {
		indentStart--
	}
	return layout{doc[indentStart:m.start], doc[m.nameEnd:m.value], isElement}
}

// appendLeadIn appends the text that precedes the value of a new member, which will have the given index.
func (l layout) appendLeadIn(dst []byte, index int, name string) []byte {
	if index > 0 {
		dst = append(dst, ',')
	}
	dst = append(dst, l.indent...)
	if l.isElement {
		return dst
	}
	return append(appendQuoted(dst, name), l.colon...)
}

// Delete returns a copy of doc without a field. If the object has the name several times, all of them are removed.
func Delete(doc []byte, path string) ([]byte, error) {
	p, err := locate(doc, path)
	switch {
	case err != nil:
		return nil, err
	case p.crossesArray(doc):
		return nil, p.errNeedsIndex()
	case p.rest != "":
		return nil, ErrMissing
	}
	return without(doc, []int{p.start}), nil
}

// Remove returns a copy of doc in which the array at path lacks the elements for which isUnwanted
// returns true. If the field is missing or null, the error is ErrMissing.
func Remove(doc []byte, path string, isUnwanted func(element Value) bool) ([]byte, error) {
	p, err := locate(doc, path)
	if err != nil {
		return nil, err
	}
	switch kind := p.valueIn(doc).Kind; {
	case p.crossesArray(doc):
		return nil, p.errNeedsIndex()
	case p.rest != "" || kind == Null:
		return nil, ErrMissing
	case kind != List:
		return nil, fmt.Errorf("%s is %s, not an array", p.describe(), kind.Describe())
	}

	var starts []int
	eachMember(doc, p.start, func(m member) {
		if isUnwanted(span{start: m.value, end: m.end}.valueIn(doc)) {
			starts = append(starts, m.value)
		}
	})
	return without(doc, starts), nil
}

// Omit returns a copy of doc without the fields that Get would find at the paths. It sets found[i]
// if paths[i] names any field, and leaves the other elements of found alone. All paths refer to the
// original doc, so their order does not matter. If doc is not a JSON object or array, the error is
// ErrNotJSON.
func Omit(doc []byte, paths []string, found []bool) ([]byte, error) {
	root, err := rootOf(doc)
	if err != nil {
		return nil, err
	}
	r := resolver{doc: doc, crossesArrays: true}
	for i, path := range paths {
		if r.resolve(root, withDot(path)) {
			found[i] = true
		}
	}

	starts := make([]int, len(r.found))
	for i, s := range r.found {
		starts[i] = s.start
	}
	slices.Sort(starts)
	return without(doc, starts), nil
}

// without returns a copy of a valid document without the members whose values begin at the sorted offsets in starts.
func without(doc []byte, starts []int) []byte {
	open := bytes.IndexAny(doc, "{[")
	result := append(make([]byte, 0, len(doc)), doc[:open]...)
	return appendWithout(result, doc, span{start: open, end: len(doc)}, starts)
}

// appendWithout appends the value at s to dst. It leaves out the members, at any depth, whose
// values begin at an offset in starts.
func appendWithout(dst, doc []byte, s span, starts []int) []byte {
	// A value with nothing to remove is copied whole.
	next, _ := slices.BinarySearch(starts, s.start)
	if next == len(starts) || starts[next] >= s.end {
		return append(dst, doc[s.start:s.end]...)
	}

	// If an object has a name twice, starts lists only the last member. Remove the earlier members
	// too, or one of them would become the field.
	var members []member
	var removedNames [][]byte
	isRemoved := func(m member) bool {
		_, isNamed := slices.BinarySearch(starts, m.value)
		return isNamed || slices.ContainsFunc(removedNames, func(name []byte) bool { return bytes.Equal(name, m.name(doc)) })
	}
	eachMember(doc, s.start, func(m member) {
		members = append(members, m)
		if doc[s.start] == '{' && isRemoved(m) {
			removedNames = append(removedNames, m.name(doc))
		}
	})

	// Each remaining member keeps the comma and white space before it. The first remaining member
	// must have no comma, so it gets the white space that followed the opening bracket.
	dst = append(dst, doc[s.start])
	separator, isFirst := doc[s.start+1:members[0].start], true
	for i, m := range members {
		if isRemoved(m) {
			continue
		}
		if !isFirst {
			separator = doc[members[i-1].end:m.start]
		}
		isFirst = false
		dst = append(append(dst, separator...), doc[m.start:m.value]...)
		dst = appendWithout(dst, doc, span{start: m.value, end: m.end}, starts)
	}
	return append(dst, doc[members[len(members)-1].end:s.end]...)
}
