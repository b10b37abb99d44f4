package glob

import (
	"bytes"
	"slices"
)

// An Index finds the few among many globs that may match a text, so that the caller need not run
// Match on all of them. The zero value is an empty index.
//
// It is a trie whose edges are the literals between the wildcards. The first literal must be at the
// start of the text, and each later one anywhere after the previous one. For three globs:
//
//	root
//	  "user:"    user:*
//	    ":cart"  user:*:cart
//	  ""
//	    ".log"   *.log
type Index struct {
	ids      []int             // the globs whose last literal leads to this node
	children map[string]*Index // by the next literal, which can be empty only at the root
	lengths  []int             // the distinct lengths of these literals
	initials []byte            // their distinct first bytes
}

// Add files a glob under an ID of the caller's choice.
func (x *Index) Add(id int, glob []byte) {
	literal, rest := Cut(glob)
	node := x.child(literal)
	for len(rest) > 0 {
		wildcardLength, _ := matchOne(rest, 0)
		literal, rest = Cut(rest[min(wildcardLength, len(rest)):])
		if literal != "" {
			node = node.child(literal)
		}
	}
	node.ids = append(node.ids, id)
}

// child returns the node for a literal, and creates it if necessary.
func (x *Index) child(literal string) *Index {
	if child, ok := x.children[literal]; ok {
		return child
	}
	if x.children == nil {
		x.children = map[string]*Index{}
	}
	if !slices.Contains(x.lengths, len(literal)) {
		x.lengths = append(x.lengths, len(literal))
	}
	if literal != "" && !slices.Contains(x.initials, literal[0]) {
		x.initials = append(x.initials, literal[0])
	}
	x.children[literal] = &Index{}
	return x.children[literal]
}

// AppendCandidates appends the ID of every glob whose literals occur in text in the right order,
// once for each glob. The result includes all globs that match text, but may include others.
func (x *Index) AppendCandidates(ids []int, text []byte) []int {
	for _, n := range x.lengths {
		if child := x.childAt(text, n); child != nil {
			ids = child.appendAfterWildcard(ids, text[n:])
		}
	}
	return ids
}

// appendAfterWildcard is AppendCandidates below the root, where the next literal can be anywhere in the text.
func (x *Index) appendAfterWildcard(ids []int, text []byte) []int {
	ids = append(ids, x.ids...)

	// Only the first occurrence of a literal matters, because it leaves the most text for the literals after it.
	visited := make([]*Index, 0, 8)
	for ; len(text) > 0 && len(visited) < len(x.children); text = text[1:] {
		if bytes.IndexByte(x.initials, text[0]) < 0 {
			continue
		}
		for _, n := range x.lengths {
			child := x.childAt(text, n)
			if child != nil && !slices.Contains(visited, child) {
				visited = append(visited, child)
				ids = child.appendAfterWildcard(ids, text[n:])
			}
		}
	}
	return ids
}

// childAt returns the child whose literal is the first n bytes of text, or nil.
func (x *Index) childAt(text []byte, n int) *Index {
	if n > len(text) {
		return nil
	}
	return x.children[string(text[:n])]
}
