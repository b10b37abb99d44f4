package field

import (
	"strconv"
	"unsafe"
)

// A memberIndex remembers the members of the objects and arrays that paths have entered in one document. Without it, each path
// into an object would scan that object again.
type memberIndex struct {
	isScanned map[int]bool // by the offset of the object or array
	members   map[memberKey]span
}

type memberKey struct {
	parent int
	name   string
}

func newMemberIndex() *memberIndex {
	return &memberIndex{isScanned: map[int]bool{}, members: map[memberKey]span{}}
}

// reset must be called for each document, because the index shares the bytes of the last one.
func (x *memberIndex) reset() {
	clear(x.isScanned)
	clear(x.members)
}

// appendSteps has the same result as the function appendSteps, which it calls if x is nil.
func (x *memberIndex) appendSteps(steps []step, doc []byte, i int, path string) []step {
	if x == nil {
		return appendSteps(steps, doc, i, path)
	}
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

// eachNamedMember is like eachMember, but also passes the name of a member or the index of an element. A name may share the bytes
// of doc.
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
