package keytree

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"kvsh/cmd/internal/query/glob"
)

// This file turns a Tree into the rows that the tree command prints. A row is a glob with a number
// of keys. For the keys user:1:mail, user:2:mail, user:2:name and app:log:level, the rows are:
//
//	Pattern        Level  Keys
//	user:*         1      3
//	user:*:mail    2      2
//	user:*:name    2      1
//	app:log:level  1      1
//
// A * within a pattern stands for folded names, which one node counts together: here the IDs 1 and
// 2. A namespace with a single child that has all its keys shares a row with that child, as app:
// does. The kind of a name says which separator ends it, if any. See tree.go for folding and kinds.

// A TreeRow is one line in the output of the tree command.
type TreeRow struct {
	*Namespace

	// Pattern is a glob with which the list command finds the keys.
	Pattern string

	// Level is the depth of the row, starting at 1.
	Level int

	// Matches is the number of keys that list finds for Pattern. It exceeds Keys if the pattern also
	// matches keys of other rows. CountMatches sets it.
	Matches int64
}

// maxShownSiblings is the number of named children of one kind that are shown for a namespace.
const maxShownSiblings = 50

// Rows returns the namespaces as they are shown: each before its children, and the largest sibling
// first. It changes the tree, by folding the names that are too many to show.
func (t *Tree) Rows() []TreeRow {
	t.foldForDisplay(t.Root)
	return t.appendRows(nil, t.Root, t.Root.Name, 1)
}

// appendRows appends the rows below parent, whose patterns begin with prefix. The caller must have
// called foldForDisplay on parent.
func (t *Tree) appendRows(rows []TreeRow, parent *Namespace, prefix string, level int) []TreeRow {
	for _, child := range parent.sortedChildren() {
		c := t.foldChain(child, prefix)
		if c.endsInLeaf {
			rows = append(rows, TreeRow{Namespace: child, Pattern: c.pattern, Level: level})
			continue
		}

		rows = append(rows, TreeRow{Namespace: child, Pattern: c.shortPattern + "*", Level: level})
		rows = t.appendRows(rows, c.last, c.pattern, level+1)
	}
	return rows
}

// A chain is a series of namespaces that share a row, because each is the only child of the previous
// namespace and has all its keys.
type chain struct {
	last       *Namespace
	endsInLeaf bool

	// pattern has all names from the root to last. shortPattern leaves out the folded names that end
	// the chain, other than its first name: user:*:* says no more than user:*.
	pattern      string
	shortPattern string
}

// foldChain follows the chain that begins with first, and calls foldForDisplay on each namespace in
// it. prefix is the pattern of the parent.
func (t *Tree) foldChain(first *Namespace, prefix string) chain {
	pattern := prefix + first.Name
	c := chain{last: first, pattern: pattern, shortPattern: pattern}
	for {
		t.foldForDisplay(c.last)
		children := c.last.sortedChildren()
		continues := len(children) == 1 && children[0].Keys == c.last.Keys
		if !continues {
			c.endsInLeaf = len(children) == 0
			return c
		}

		c.last = children[0]
		c.pattern += c.last.Name
		if !c.last.isFolded() {
			c.shortPattern = c.pattern
		}
	}
}

// foldForDisplay folds the children of n that get no row of their own.
func (t *Tree) foldForDisplay(n *Namespace) {
	for kind := range n.children {
		named := n.children[kind].named
		if len(named) > maxShownSiblings {
			t.foldExcept(n, kind, dominantNames(named))
		}
		if kind != keyKind && n != t.Root {
			t.foldSplitIDs(n, kind)
		}
	}
}

// dominantNames returns the names of the maxShownSiblings largest namespaces, provided that they
// have half of the keys. Otherwise no name stands out, and it returns nil.
func dominantNames(named map[string]*Namespace) (names []string) {
	var allKeys, shownKeys int64
	for rank, n := range slices.SortedFunc(maps.Values(named), largestFirst) {
		allKeys += n.Keys
		if rank < maxShownSiblings {
			shownKeys += n.Keys
			names = append(names, n.literal)
		}
	}

	if shownKeys < allKeys/2 {
		return nil
	}
	return names
}

// foldSplitIDs handles IDs that contain a separator, like the slashes in base64. Below token:, some
// such IDs look like folded keys, and others like folded namespaces that end in a slash. If n has
// both, and does not itself end in the separator of kind, the namespaces are counted among the
// keys.
func (t *Tree) foldSplitIDs(n *Namespace, kind int) {
	wholeIDs, splitIDs := n.children[keyKind].folded, n.children[kind].folded
	if wholeIDs == nil || splitIDs == nil {
		return
	}
	if !strings.HasSuffix(n.Name, glob.Escape(t.separators[kind])) {
		wholeIDs.count(splitIDs.Keys, splitIDs.Bytes)
		n.children[kind].folded = nil
	}
}

// sortedChildren returns the children of all kinds, the largest first.
func (n *Namespace) sortedChildren() (all []*Namespace) {
	for _, children := range n.children {
		all = slices.AppendSeq(all, maps.Values(children.named))
		if children.folded != nil {
			all = append(all, children.folded)
		}
	}
	slices.SortFunc(all, largestFirst)
	return all
}

func largestFirst(a, b *Namespace) int {
	return cmp.Or(cmp.Compare(b.Keys, a.Keys), cmp.Compare(a.Name, b.Name))
}

// CountMatches returns the rows with Matches set, and each pattern only once. If any patterns may
// match the keys of other rows, it calls count, which must set the Matches of the rows it is given.
func CountMatches(rows []TreeRow, count func([]*TreeRow) error) ([]TreeRow, error) {
	seen := map[string]bool{}
	rows = slices.DeleteFunc(rows, func(row TreeRow) bool {
		repeated := seen[row.Pattern]
		seen[row.Pattern] = true
		return repeated
	})

	var uncertain []*TreeRow
	for i := range rows {
		row := &rows[i]
		if row.mayMatchOtherRows() {
			uncertain = append(uncertain, row)
		} else {
			row.Matches = row.Keys
		}
	}

	if len(uncertain) == 0 {
		return rows, nil
	}
	return rows, count(uncertain)
}

// mayMatchOtherRows reports whether the pattern of the row has a wildcard for a folded name.
func (row *TreeRow) mayMatchOtherRows() bool {
	_, fromWildcard := glob.Cut([]byte(row.Pattern))
	hasInnerWildcard := len(fromWildcard) > len("*")
	hasOnlyFinalWildcard := len(fromWildcard) == len("*")
	return hasInnerWildcard || (hasOnlyFinalWildcard && row.isFolded())
}

// MatchCounter returns a function that counts a key in the Matches of each row whose pattern
// matches it.
func MatchCounter(ctx context.Context, rows []*TreeRow) func(key string) {
	var index glob.Index
	for i, row := range rows {
		index.Add(i, []byte(row.Pattern))
	}

	var candidates []int
	return func(key string) {
		candidates = index.AppendCandidates(candidates[:0], []byte(key))
		for _, i := range candidates {
			if glob.Match(ctx, []byte(rows[i].Pattern), []byte(key)) {
				rows[i].Matches++
			}
		}
	}
}

// LargestRows returns the limit rows that have the most keys, in their original order, and how many
// it left out. A parent has more keys than each of its children, so no row loses its parent. The
// result reuses the memory of rows.
func LargestRows(rows []TreeRow, limit int) (shown []TreeRow, hidden int) {
	if len(rows) <= limit {
		return rows, 0
	}

	byKeys := slices.Clone(rows)
	slices.SortStableFunc(byKeys, func(a, b TreeRow) int { return cmp.Compare(b.Keys, a.Keys) })
	kept := map[*Namespace]bool{}
	for _, row := range byKeys[:limit] {
		kept[row.Namespace] = true
	}

	shown = slices.DeleteFunc(rows, func(row TreeRow) bool { return !kept[row.Namespace] })
	return shown, len(rows) - limit
}
