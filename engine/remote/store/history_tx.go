package store

import (
	"maps"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/history"
)

// This file lets a tx (a transaction) read revisions before its snapshot, as undo and sync do. An
// old version comes from the server's log, which costs round trips. So the methods that read the
// log in bulk, ChangedKeys and ReadPast, leave the versions that they meet in tx.oldVersions for
// VersionAt.
//
// An internal key (ikey) is the name of the column family, NUL, and the key.

var _ history.Tx = (*tx)(nil)

// Earliest implements history.Tx. It returns the first revision that can be read.
func (t *tx) Earliest() (engine.Rev, error) {
	// Each read of a key by name also brings the start of the log, which saves a round trip here.
	knowsLogStart := t.fetched.first != 0
	if knowsLogStart {
		return t.store.earliest(t.ctx, Head{First: t.fetched.first, Trimmed: t.fetched.keysEndedBy})
	}

	head, err := t.store.backend.Head(t.ctx)
	if err != nil {
		return 0, err
	}
	return t.store.earliest(t.ctx, head)
}

// ChangedKeys implements history.Tx. It calls visit, in order, for each key that was written after
// one revision and up to another one. It caches the three versions that an undo needs of each key:
// the versions at these two revisions, and the version in the snapshot.
func (t *tx) ChangedKeys(after, upTo engine.Rev, visit func(family, key string) (wantsMore bool, err error)) error {
	if err := t.begin(); err != nil {
		return err
	}
	ikeys, err := t.cacheChanges(after, upTo)
	if err != nil {
		return err
	}

	for page := range slices.Chunk(ikeys, pageKeys) {
		current, err := t.versions(page)
		if err != nil {
			return err
		}
		for i, ikey := range page {
			t.oldVersions[keyAtRev{ikey, t.rev}] = current[i]
			family, key, _ := strings.Cut(ikey, "\x00")
			wantsMore, err := visit(family, key)
			if err != nil || !wantsMore {
				return err
			}
		}
	}
	return nil
}

// cacheChanges returns the sorted internal keys that were written after one revision and up to
// another one. It replaces t.oldVersions with their versions at both revisions.
func (t *tx) cacheChanges(after, upTo engine.Rev) ([]string, error) {
	t.oldVersions = make(map[keyAtRev]engine.Entry)
	isChanged := make(map[string]bool)
	err := t.store.scanLog(t.ctx, after, upTo, func(r *Record) error {
		// The first change of a key has its version at after, and the last has its version at upTo.
		for _, change := range r.Changes {
			ikey := change.New.Key
			if !isChanged[ikey] {
				isChanged[ikey] = true
				t.oldVersions[keyAtRev{ikey, after}] = change.Old
			}
			t.oldVersions[keyAtRev{ikey, upTo}] = change.New
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(isChanged)), nil
}

// VersionAt implements history.Tx. It returns the version of a key at a revision up to the
// snapshot.
func (t *tx) VersionAt(family, key string, at engine.Rev) (engine.Entry, error) {
	ikey := internalKey(family, key)
	version, isCached := t.oldVersions[keyAtRev{ikey, at}]
	if !isCached {
		versions, err := t.versionsAt(at, []string{ikey})
		if err != nil {
			return engine.Entry{}, err
		}
		version = versions[0]
	}

	// A server does not store which copy of a synced database made a write, so it claims them all:
	// the origin is always its own ID.
	entry := publicEntry(version, false)
	entry.Origin = t.id
	return entry, nil
}
