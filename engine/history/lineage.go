package history

import (
	"slices"

	"kvsh/engine"
)

// A lineage lists the versions of a key, oldest first, and says which of them undos have brought back. The first element
// stands for all versions up to the revision at which the lineage begins.
type lineage []version

type version struct {
	rev      engine.Rev
	isUndo   bool // an undo or a redo has written it
	restores int  // the index of the version that the undo has brought back
}

// standing returns the index of the write that version i holds: it looks through undos, except those for which stop is true.
func (l lineage) standing(i int, stop func(i int) bool) int {
	for l[i].isUndo && !stop(i) {
		i = l[i].restores
	}
	return i
}

// lineageOf returns the lineage of a key from u.res.After to its version v.
func (u *undo) lineageOf(p Tx, family, key string, v engine.Entry) (l lineage, err error) {
	for err == nil && v.Rev > u.res.After {
		l = append(l, version{rev: v.Rev})
		v, err = p.VersionAt(family, key, v.Rev-1)
	}
	if err != nil {
		return nil, err
	}
	l = append(l, version{rev: u.res.After})
	slices.Reverse(l)
	for i := 1; i < len(l); i++ {
		n, ok := u.notes[l[i].rev]
		if !ok {
			if n, err = noteAt(p, l[i].rev); err != nil {
				return nil, err
			}
			u.notes[l[i].rev] = n
		}
		if n.rev != l[i].rev {
			continue
		}
		l[i].isUndo = true
		if l[i].restores, err = u.findRestored(p, family, key, l[:i], n); err != nil {
			return nil, err
		}
	}
	return l, nil
}

// findRestored returns the index of the version in l that the undo with note n has brought back. That is the latest one with the
// same value that no undo has reverted.
func (u *undo) findRestored(p Tx, family, key string, l lineage, n undoNote) (int, error) {
	written, err := p.VersionAt(family, key, n.rev)
	if err != nil {
		return 0, err
	}
	isOfOneAuthor := n.after == n.upTo
	isReverted := func(i int) bool {
		rev := l[i].rev
		return rev > n.since && !u.merged[rev] && (!isOfOneAuthor || u.authors[rev] == u.authors[n.upTo])
	}
	for i := len(l) - 1; i > 0; i = l.standing(i, isReverted) - 1 {
		if standing := l.standing(i, isReverted); standing > 0 && isReverted(standing) {
			continue
		}
		v, err := p.VersionAt(family, key, l[i].rev)
		if err != nil || sameAt(p.Now(), &v, &written) {
			return i, err
		}
	}
	return 0, nil
}
