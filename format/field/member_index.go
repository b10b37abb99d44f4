package field

import (
	"strconv"
	"unsafe"
)

// A memberIndex caches where the members of objects and arrays are in one JSON document. Without
// it, a query for a.x, a.y and a.z would scan the object a three times. With it, the first path
// that enters a container records all its members, and later paths look them up by name.
//
// A container is identified by its offset in the document. A Set (set.go) gives its resolver an
// index only if it has at least minIndexedPaths nested paths.
type memberIndex struct {
	isScanned map[int]bool       // the containers whose members are recorded
	members   map[memberKey]span // the position of each member's value
}

type memberKey struct {
	parent int    // the offset of the container
	name   string // the name of a member, or the index of an element in decimal
}

func newMemberIndex() *memberIndex {
	return &memberIndex{isScanned: map[int]bool{}, members: map[memberKey]span{}}
}

// reset empties the index. It must be called before each new document, because the offsets belong
// to the previous document, and the names point into its bytes.
func (x *memberIndex) reset() {
	clear(x.isScanned)
	clear(x.members)
}

// appendSteps appends the members of the container at offset i with which path can begin, in order
// of preference. It gives the same result as the function appendSteps in path.go, which it calls if
// x is nil.
func (x *memberIndex) appendSteps(steps []step, doc []byte, i int, path string) []step {
	if x == nil {
		return appendSteps(steps, doc, i, path)
	}

	// If a name occurs twice, the later member overwrites the earlier one.
	if !x.isScanned[i] {
		x.isScanned[i] = true
		eachNamedMember(doc, i, func(name string, m member) { x.members[memberKey{i, name}] = span{m.value, m.end, i} })
	}

	for name, rest := range firstNames(path) {
		if s, ok := x.members[memberKey{i, name}]; ok {
			steps = append(steps, step{span: s, rest: rest})
		}
	}
	return steps
}

// eachNamedMember is like eachMember, but also passes the name of a member or the index of an
// element. To save an allocation, the name may point into doc, so doc must not change while the
// name is in use.
func eachNamedMember(doc []byte, i int, f func(name string, m member)) {
	index := 0
	eachMember(doc, i, func(m member) {
		if doc[i] == '[' {
			f(strconv.Itoa(index), m)
			index++
			return
		}
		name := m.name(doc)
		f(unsafe.String(unsafe.SliceData(name), len(name)), m)
	})
}
