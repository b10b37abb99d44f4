package field

import (
	"errors"
	"iter"
	"strconv"
	"strings"
)

// This file resolves paths, for queries and for changes alike.
//
// A path is a list of names separated by dots. A name is a member of an object, or an index of an
// array. A name in double quotes is a JSON string, so it may contain dots:
// dependencies."socket.io". Existing members are also found without the quotes. If a path can be
// read in several ways, the first reading that leads to a value wins:
//
//	in an object  the longest member name as it is written, then shorter names, then the name in quotes
//	in an array   the element with that index, then the path within every element that is an object
//
// If an object has a name twice, the last member counts.
//
// Within this package, every name of a path is preceded by its dot, so "" is the end of a path and
// "." is an empty name.

// ErrNotJSON means that a value has no fields, because it is neither a JSON object nor an array.
var ErrNotJSON = errors.New("the value is not a JSON object")

// ErrMissing means that a value does not have a field.
var ErrMissing = errors.New("no such field")

var errEmptyName = errors.New("a name in the path is empty")

// Get returns the field of doc at path. A path that crosses an array without an index collects the
// field from all elements that have it, and returns an array if there are several.
func Get(doc []byte, path string) (Value, error) {
	root, err := rootOf(doc)
	if err != nil {
		return Value{}, err
	}
	r := resolver{doc: doc, crossesArrays: true}
	if r.resolve(root, withDot(path)) {
		return r.value(), nil
	}
	if strings.HasSuffix(withDot(path), ".") {
		return Value{}, errEmptyName
	}
	return Value{}, ErrMissing
}

// GetOne is like Get, but a path through an array needs an index. If there is no such field, the result is Missing.
func GetOne(doc []byte, path string) Value {
	p, err := locate(doc, path)
	if err != nil || p.rest != "" {
		return Value{}
	}
	return p.valueIn(doc)
}

// InElements returns the path that a field has within each element of the array at arrayPath, such as .sku for items.sku
// in items. It returns false if the field is not below arrayPath, or names one element by its index.
func InElements(path, arrayPath string) (rest string, ok bool) {
	rest, ok = strings.CutPrefix(path, arrayPath)
	if !ok || !strings.HasPrefix(rest, ".") {
		return "", false
	}
	name, _ := cutName(rest)
	return rest, arrayIndex(name) < 0
}

// Parent returns the path of the object or array that holds a field, such as .a.b for a.b.c. It
// returns "" for a top-level field, and if the last name is empty.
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

// CutPath splits a text of the form PATH=VALUE at the first = that is not in a quoted name. found
// is false if there is none.
func CutPath(text string) (path, value string, found bool) {
	for i := 0; i < len(text); i++ {
		beginsName := i == 0 || text[i-1] == '.'
		switch {
		case text[i] == '=':
			return text[:i], text[i+1:], true
		case text[i] == '"' && beginsName:
			// A quote that is never closed is an ordinary character, for which stringEnd gives -1.
			i = max(i, stringEnd([]byte(text), i)-1)
		}
	}
	return text, "", false
}

// withDot converts a path from the user, in which the first dot is optional, to the internal form.
func withDot(path string) string { return "." + strings.TrimPrefix(path, ".") }

// A span is the position of a JSON value in a document.
type span struct {
	start, end int
	parent     int // the offset of the object or array that holds the value
}

// rootOf validates a document, and returns the position of its outermost object or array.
func rootOf(doc []byte) (span, error) {
	text := trimByteOrderMark(doc)
	v := Parse(text)
	if v.Kind != Object && v.Kind != List {
		return span{}, ErrNotJSON
	}
	start := skip(doc, len(doc)-len(text))
	return span{start: start, end: start + len(v.Raw)}, nil
}

// BeginsObject reports whether doc is an object, provided that it is valid JSON.
func BeginsObject(doc []byte) bool {
	text := trimByteOrderMark(doc)
	return after(text, skip(text, 0), '{') > 0
}

// trimByteOrderMark removes the mark that Windows programs write before a JSON object or array.
func trimByteOrderMark(doc []byte) []byte {
	const mark = "\xef\xbb\xbf"
	// Unlike bytes.CutPrefix, this comparison compiles to code without a function call.
	if len(doc) < len(mark) || string(doc[:len(mark)]) != mark {
		return doc
	}
	text := doc[len(mark):]
	start := skip(text, 0)
	if start < len(text) && isContainer(text[start]) {
		return text
	}
	return doc
}

// A resolver finds the values that a path names in valid JSON.
type resolver struct {
	doc           []byte
	crossesArrays bool         // a path may continue in all elements of an array
	found         []span       // the results of all calls of resolve so far
	index         *memberIndex // a cache that saves repeated scans; may be nil
}

// resolve follows path from the value at from. It appends the values that it reaches to r.found,
// and reports whether there are any.
func (r *resolver) resolve(from span, path string) bool {
	if path == "" {
		r.found = append(r.found, from)
		return true
	}
	if !isContainer(r.doc[from.start]) {
		return false
	}

	// Try each member with which the path can begin, and backtrack if the rest is not found in it.
	var buffer [2]step
	for _, s := range r.index.appendSteps(buffer[:0], r.doc, from.start, path) {
		if r.resolve(s.span, s.rest) {
			return true
		}
	}

	// No member fits. In an array, look for the whole path in each element that is an object.
	before := len(r.found)
	if r.crossesArrays && r.doc[from.start] == '[' {
		eachMember(r.doc, from.start, func(element member) {
			if r.doc[element.value] == '{' {
				r.resolve(span{element.value, element.end, from.start}, path)
			}
		})
	}
	return len(r.found) > before
}

// value returns what has been found. Several values, from the elements of an array, become one array.
func (r *resolver) value() Value {
	if len(r.found) == 1 {
		return r.found[0].valueIn(r.doc)
	}
	list := []byte{'['}
	for _, s := range r.found {
		list = append(list, r.doc[s.start:s.end]...)
		list = append(list, ',')
	}
	list[len(list)-1] = ']'
	return Value{List, list}
}

func (s span) valueIn(doc []byte) Value { return Value{KindOf(doc[s.start]), doc[s.start:s.end]} }

// A step is a member or element with which a path can begin. For the path .a.b.c, an object can
// offer a step into its member "a.b", with the rest .c, and a step into "a", with the rest .b.c.
type step struct {
	span
	rest string // the path below it
	rank int    // the length of the name, or -1 if the path has it in quotes; higher ranks are tried first
}

// appendSteps appends the steps into the container at offset i to steps, which must be empty, in order of preference.
func appendSteps(steps []step, doc []byte, i int, path string) []step {
	if doc[i] == '[' {
		name, rest := cutName(path)
		wanted, index := arrayIndex(name), 0
		if wanted < 0 {
			return steps
		}
		eachMember(doc, i, func(element member) {
			if index == wanted {
				steps = append(steps, step{span: span{element.value, element.end, i}, rest: rest})
			}
			index++
		})
		return steps
	}

	quotedName, afterQuotes, isQuoted := cutQuotedName(path)
	eachMember(doc, i, func(m member) {
		name := m.name(doc)
		s := step{span: span{m.value, m.end, i}}
		switch {
		case startsWithName(path, name):
			s.rest, s.rank = path[len(".")+len(name):], len(name)
		case isQuoted && quotedName == string(name):
			s.rest, s.rank = afterQuotes, -1
		default:
			return
		}

		// Insert s by descending rank. A step of equal rank has the same name, and s replaces it.
		at := 0
		for at < len(steps) && steps[at].rank > s.rank {
			at++
		}
		isRepeatedName := at < len(steps) && steps[at].rank == s.rank
		if !isRepeatedName {
			steps = append(steps, step{})
			copy(steps[at+1:], steps[at:])
		}
		steps[at] = s
	})
	return steps
}

// firstNames yields the member names with which a path can begin, each with the rest of the path.
// For .a.b.c they are "a.b.c", "a.b" and "a". It is for callers that look names up instead of
// scanning an object, and has the same order as appendSteps.
func firstNames(path string) iter.Seq2[string, string] {
	return func(yield func(name, rest string) bool) {
		for end := len(path); end > 0; end = strings.LastIndexByte(path[:end], '.') {
			if !yield(path[len("."):end], path[end:]) {
				return
			}
		}
		if name, rest, ok := cutQuotedName(path); ok {
			yield(name, rest)
		}
	}
}

// startsWithName reports whether path begins with name as it is written, followed by a dot or by nothing.
func startsWithName(path string, name []byte) bool {
	end := len(".") + len(name)
	if end > len(path) || path[len("."):end] != string(name) {
		return false
	}
	return end == len(path) || path[end] == '.'
}

// cutName splits a path after its first name, which is in quotes or ends at the next dot.
func cutName(path string) (name, rest string) {
	if name, rest, ok := cutQuotedName(path); ok {
		return name, rest
	}
	name, _, _ = strings.Cut(path[len("."):], ".")
	return name, path[len(".")+len(name):]
}

// cutQuotedName splits a path after its first name, if that name is in double quotes.
func cutQuotedName(path string) (name, rest string, ok bool) {
	if !strings.HasPrefix(path, `."`) {
		return "", "", false
	}
	text := []byte(path)
	end := stringEnd(text, len("."))
	if end < 0 || (end < len(path) && path[end] != '.') {
		return "", "", false
	}
	return string(Value{String, text[len("."):end]}.Text()), path[end:], true
}

// arrayIndex returns the index that a name spells, or -1.
func arrayIndex(name string) int {
	if name == "" || !isDigit(name[0]) {
		return -1
	}
	index, err := strconv.Atoi(name)
	if err != nil || strconv.Itoa(index) != name {
		return -1
	}
	return index
}

// A member is a field of an object or an element of an array, given as offsets into the document.
// An element has no name, so its first three offsets are equal.
type member struct {
	start   int // the opening quote of the name
	nameEnd int // after the closing quote of the name
	value   int // the first byte of the value
	end     int // after the value
}

// eachMember calls f with the members of the object or array at offset i of a valid document.
func eachMember(doc []byte, i int, f func(member)) {
	r, isObject := reader{text: doc}, doc[i] == '{'
	for i = skip(doc, i+1); doc[i] != '}' && doc[i] != ']'; {
		m := member{start: i, nameEnd: i, value: i}
		if isObject {
			m.nameEnd, m.value = nameEnd(doc, i)
		}
		m.end = r.readValue(m.value, nil, 0)
		f(m)
		i = skip(doc, m.end)
		if doc[i] == ',' {
			i = skip(doc, i+1)
		}
	}
}

func (m member) name(doc []byte) []byte { return Value{String, doc[m.start:m.nameEnd]}.Text() }

func isContainer(first byte) bool { return first == '{' || first == '[' }
