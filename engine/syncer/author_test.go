package syncer

import (
	"context"
	"testing"

	"kvsh/engine"
)

// A bulkCommitStore reads commits as a server does. It has trimmed all but the revision 1.
type bulkCommitStore struct{ DB }

func (bulkCommitStore) ReadCommits(context.Context, []engine.Rev) ([]engine.Commit, error) {
	return []engine.Commit{{Rev: 1, Author: "ada"}}, nil
}

// If the items come from many commits, only those that may be in conflict get their authors.
func TestAuthorsOfManyCommits(t *testing.T) {
	for _, c := range []struct {
		count       int
		mayConflict bool
		want        string
	}{{maxAuthorLookups, false, "ada"}, {maxAuthorLookups + 1, false, ""}, {maxAuthorLookups + 1, true, "ada"}} {
		items, requests := make([]item, c.count), make([]readRequest, c.count)
		for i := range items {
			items[i].keyRef, items[i].authorRev = refOf("\x00k"), engine.Rev(i+1)
			requests[i] = readRequest{mayConflict: c.mayConflict, isLoser: c.mayConflict}
		}
		s := &storeEnd{Store: bulkCommitStore{}}
		s.addAuthors(t.Context(), items, requests)
		if items[0].author != c.want || items[1].author != "" {
			t.Errorf("%+v: the first authors are %q and %q", c, items[0].author, items[1].author)
		}
	}
}
