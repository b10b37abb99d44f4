package field

// A reader validates a JSON text and finds the wanted fields in it, in a single pass and without
// decoding their values. It accepts the same texts as encoding/json. Set, Learner and Columns
// (set.go) each use one reader for many stored values.
//
// The wanted fields form a tree of fieldNodes below root. Each value of a wanted field is recorded
// in matches when it ends, so the members of an object precede the object. For example, if root has
// the children a and c, then {"a":1,"b":2,"c":[3]} gives the matches 1 and [3]. A reader without a
// tree only validates.
//
// The methods that read a value take its offset in the text and its depth, which is the number of
// objects and arrays around it. For readObject and readArray, the depth includes the value itself.
// They all return the offset after the value, or -1 if it is not valid JSON.
type reader struct {
	text    []byte
	root    fieldNode
	matches []match

	// learn is called for a field that has no node yet, and may add one. If learn is nil, such fields are skipped, and
	// so are all fields below the top level.
	learn func(parent *fieldNode, name string) *fieldNode

	objectCount  uint64 // objects read so far, which gives each a serial number
	skippedField bool   // the last text has a top-level field that is not wanted
	keepsRepeats bool   // a name that occurs twice in an object gives two matches
}

// A match is an occurrence of a wanted field.
type match struct {
	*fieldNode
	start, end int32 // offsets of the value in the text
}

func (r *reader) valueOf(m match) Value { return Value{KindOf(r.text[m.start]), r.text[m.start:m.end]} }

// read finds the wanted fields of an object. It returns false if text is not a JSON object.
func (r *reader) read(text []byte) bool {
	r.text = text
	r.matches = r.matches[:0]
	r.skippedField = false
	start := skip(text, 0)
	if after(text, start, '{') < 0 {
		return false
	}
	end := r.readObject(start, &r.root, 1)
	return end > 0 && skip(text, end) == len(text)
}

// readValue reads any JSON value. node is the field that has this value, or nil if the value is only validated.
func (r *reader) readValue(start int, node *fieldNode, depth int) (end int) {
	if start >= len(r.text) {
		return -1
	}
	kind := KindOf(r.text[start])
	if depth == maxDepth && (kind == List || kind == Object) {
		return -1
	}
	switch kind {
	case String:
		end = stringEnd(r.text, start)
	case Number:
		end = numberEnd(r.text, start)
	case List:
		end = r.readArray(start, depth+1)
	case Object:
		end = r.readObject(start, node, depth+1)
	default:
		end = literalEnd(r.text, start)
	}
	if node != nil && end > 0 {
		r.matches = append(r.matches, match{node, int32(start), int32(end)})
	}
	return end
}

// readObject reads the object at offset i, and looks its members up among the children of parent.
// If parent is nil, the object is only validated. The depth of a top-level object is 1.
func (r *reader) readObject(i int, parent *fieldNode, depth int) int {
	if parent != nil {
		parent.nextChild = 0
		wantsMembers := depth == 1 || r.learn != nil
		if !wantsMembers {
			parent = nil
		}
	}

	r.objectCount++
	object := r.objectCount
	text := r.text
	i++
	for position := 0; ; position++ {
		// Advance to the value of the next member, and find its node. If the text up to the value
		// is the same as in an earlier object, neither parsing nor a lookup is needed.
		var child *fieldNode
		prefix := parent.prefixAt(position, text[i:])
		if prefix != nil {
			child = prefix.child
			i = skip(text, i+len(prefix.text))
		} else {
			prefixStart := i
			i = skip(text, i)
			switch {
			case i == len(text):
				return -1
			case text[i] == '}':
				return i + 1
			case position > 0 && text[i] != ',':
				return -1
			case position > 0:
				i = skip(text, i+1)
			}

			endOfName, valueStart := nameEnd(text, i)
			if endOfName < 0 {
				return -1
			}
			if parent != nil {
				child = r.childNamed(parent, text[i:endOfName])
				parent.setPrefix(position, text[prefixStart:valueStart], child)
			}
			i = valueStart
		}

		// Note where a wanted value begins, in case its name occurs again.
		switch {
		case child != nil:
			isRepeated := child.lastObject == object
			if isRepeated && !r.keepsRepeats {
				// The last occurrence of a name wins.
				r.dropMatches(child)
			}
			child.lastObject = object
			child.valueStart = i
		case depth == 1:
			r.skippedField = true
		}

		// Read the value. An unwanted string is the most common case, so it bypasses readValue.
		isUnwantedString := child == nil && i < len(text) && text[i] == '"'
		if isUnwantedString {
			i = stringEnd(text, i)
		} else {
			i = r.readValue(i, child, depth)
		}
		if i < 0 {
			return -1
		}
	}
}

// childNamed returns the node for a member name, given as a JSON string, or nil if the member is not wanted.
func (r *reader) childNamed(parent *fieldNode, quoted []byte) *fieldNode {
	name := Value{String, quoted}.Text()
	child := parent.child(name)
	if child == nil && r.learn != nil {
		child = r.learn(parent, string(name))
	}
	return child
}

// dropMatches is called when a name occurs again in the current object. It removes the matches for
// the earlier value of that field, and for the fields nested in that value.
func (r *reader) dropMatches(repeated *fieldNode) {
	first := len(r.matches)
	for first > 0 && int(r.matches[first-1].start) >= repeated.valueStart {
		first--
	}
	kept := r.matches[:first]
	for _, m := range r.matches[first:] {
		if !m.isWithin(repeated) {
			kept = append(kept, m)
		}
	}
	r.matches = kept
}

// readArray validates an array. The reader does not look for fields inside it.
func (r *reader) readArray(i, depth int) int {
	text := r.text
	i = skip(text, i+1)
	if after(text, i, ']') > 0 {
		return i + 1
	}
	for {
		i = r.readValue(i, nil, depth)
		if i < 0 {
			return -1
		}
		i = skip(text, i)
		if after(text, i, ',') < 0 {
			return after(text, i, ']')
		}
		i = skip(text, i+1)
	}
}

// A fieldNode is a node in the tree of fields that a reader looks for.
type fieldNode struct {
	name   string
	parent *fieldNode
	index  int // the number that a Learner or Columns has given the field

	children  []*fieldNode
	byName    map[string]*fieldNode // the children, once there are minChildrenForMap
	nextChild int                   // the child to try first, because most objects have their members in the same order
	prefixes  []memberPrefix        // a cache, indexed by the position of a member in its object

	lastObject uint64 // serial number of the last object that had this field
	valueStart int    // offset of the field's value in that object
}

// minChildrenForMap is the number of children from which a map is faster than a linear search.
const minChildrenForMap = 16

// child returns the child with the given name, or nil.
func (n *fieldNode) child(name []byte) *fieldNode {
	if n.nextChild < len(n.children) && n.children[n.nextChild].name == string(name) {
		n.nextChild++
		return n.children[n.nextChild-1]
	}
	if n.byName != nil {
		return n.byName[string(name)]
	}
	for i, child := range n.children {
		if child.name == string(name) {
			n.nextChild = i + 1
			return child
		}
	}
	return nil
}

// addChild returns the child with the given name, and creates it if necessary.
func (n *fieldNode) addChild(name string) *fieldNode {
	child := n.child([]byte(name))
	if child != nil {
		return child
	}
	child = &fieldNode{name: name, parent: n}
	n.children = append(n.children, child)

	// Empty the cache, because a cached prefix may say that this member is not wanted.
	n.prefixes = n.prefixes[:0]

	switch {
	case n.byName != nil:
		n.byName[name] = child
	case len(n.children) == minChildrenForMap:
		n.byName = make(map[string]*fieldNode)
		for _, each := range n.children {
			n.byName[each.name] = each
		}
	}
	return child
}

// isWithin reports whether n is ancestor or one of its descendants.
func (n *fieldNode) isWithin(ancestor *fieldNode) bool {
	for n != nil && n != ancestor {
		n = n.parent
	}
	return n != nil
}

// A memberPrefix is the text before the value of a member, such as `, "city": `. Most values in a database have the same
// members in the same order, and comparing a prefix is several times as fast as parsing it and looking up the name.
type memberPrefix struct {
	text  []byte     // empty if unknown
	child *fieldNode // nil if the member is not wanted
}

// maxPrefixes and maxPrefixLength limit the memory for the prefixes of one node.
const (
	maxPrefixes     = 128
	maxPrefixLength = 64
)

// prefixAt returns the cached prefix of the member at a position if text starts with it, and otherwise nil. n may be nil.
func (n *fieldNode) prefixAt(position int, text []byte) *memberPrefix {
	if n == nil || position >= len(n.prefixes) {
		return nil
	}
	prefix := &n.prefixes[position]
	length := len(prefix.text)
	if length == 0 || length > len(text) || string(text[:length]) != string(prefix.text) {
		return nil
	}
	return prefix
}

// setPrefix caches the prefix of the member at a position.
func (n *fieldNode) setPrefix(position int, text []byte, child *fieldNode) {
	if position >= maxPrefixes || len(text) > maxPrefixLength {
		return
	}
	for len(n.prefixes) <= position {
		n.prefixes = append(n.prefixes, memberPrefix{})
	}
	prefix := &n.prefixes[position]
	prefix.text = append(prefix.text[:0], text...)
	prefix.child = child
}
