package store

import (
	"iter"
	"strings"
	"sync"

	"kvsh/engine"
	"kvsh/engine/remote"
)

// This file converts a Record, a transaction in the server's log, into the commits that callers
// see. A Record has the old and the new version of each key, and its keys begin with the column
// family and NUL. An engine.Commit has only the new versions, as writes. A remote.Commit offers the
// old versions too.

// commit returns the record as Watch yields it.
func (r *Record) commit() engine.Commit {
	c := r.Commit
	c.Writes = func(yield func(engine.Write, error) bool) {
		for _, change := range r.Changes {
			family, _, _ := strings.Cut(change.New.Key, "\x00")
			e := publicEntry(change.New, false)
			w := engine.Write{Family: family, Key: e.Key, Value: e.Value, Expires: e.Expires, Delete: e.Deleted}
			if !yield(w, nil) {
				return
			}
		}
	}
	return c
}

// withOldVersions returns the record as Log and Follow yield it: with a way to look up the versions
// that it has overwritten, and with the stamp of the previous commit.
func (r *Record) withOldVersions(previous engine.Stamp) remote.Commit {
	// The index is built on the first lookup, so a caller that needs no old version does not pay
	// for it.
	indexByKey := sync.OnceValue(func() map[string]int {
		index := make(map[string]int, len(r.Changes))
		for i, c := range r.Changes {
			index[c.Old.Key] = i
		}
		return index
	})

	// The key must be one that the record has written.
	oldVersion := func(family, key string) engine.Entry {
		i := indexByKey()[internalKey(family, key)]
		return publicEntry(r.Changes[i].Old, false)
	}
	return remote.Commit{Commit: r.commit(), Replaced: oldVersion, Previous: previous}
}

// plainCommits leaves out the versions that the commits have overwritten.
func plainCommits(commits iter.Seq2[remote.Commit, error]) iter.Seq2[engine.Commit, error] {
	return func(yield func(engine.Commit, error) bool) {
		commits(func(c remote.Commit, err error) bool { return yield(c.Commit, err) })
	}
}
