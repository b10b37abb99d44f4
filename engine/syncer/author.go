package syncer

import (
	"context"
	"maps"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/history"
)

// Notes do not store authors, because that would add half to their size. The commit that merges writes names their authors in
// its message instead, so the author of a write is known for as long as the history keeps that commit.
const (
	plainSyncMessage  = "sync"
	syncMessagePrefix = "sync from "
	otherAuthors      = "others"
	maxAuthors        = 3 // in one message
)

// mergeMessage returns the message of the commit that merges items.
func mergeMessage(items []item) string {
	authors := make(map[string]bool)
	for i := range items {
		if i > 0 && items[i].author == items[i-1].author {
			continue
		}
		for author := range strings.SplitSeq(items[i].author, " or ") {
			authors[author] = true
		}
	}
	someUnknown := authors[""] || authors[otherAuthors]
	delete(authors, "")
	delete(authors, otherAuthors)
	names := slices.Sorted(maps.Keys(authors))
	if len(names) == 0 || len(names) > maxAuthors {
		return plainSyncMessage
	}
	if someUnknown {
		names = append(names, otherAuthors)
	}
	return syncMessagePrefix + strings.Join(names, ", ")
}

// originalAuthor returns who made the writes of a commit, which may have merged them from another copy.
func originalAuthor(c *engine.Commit) string {
	if names, ok := strings.CutPrefix(c.Message, syncMessagePrefix); ok {
		return strings.ReplaceAll(names, ", ", " or ")
	}
	if c.Message == plainSyncMessage {
		return ""
	}
	return c.Author
}

// findAuthorRev returns the revision whose commit names the author of a key's current write, or 0 if that cannot be found.
// Usually that commit wrote the value. But a merge of the value that a store already has writes only the note, so the value's
// commit then belongs to an earlier write.
func findAuthorRev(tx engine.Tx, k *keyState) engine.Rev {
	isMadeHere := k.version == version{k.latest.stamp & timeMask, k.latest.committerID} || k.tieBreaker == k.latest.commitHash
	if k.noValue || isMadeHere || k.metadataRev == k.rev {
		return k.rev
	}
	if len(k.vector.unpack().losers) == 0 {
		return k.metadataRev
	}
	// The note is stored again for each write that loses to it, so look for its first version.
	past, ok := tx.(history.Tx)
	for rev := k.metadataRev; ok && rev > 0; {
		entry, err := past.VersionAt(syncFamily, k.id, rev-1)
		if err != nil {
			break
		}
		if decodeMetadata(&entry).version != k.version {
			return rev
		}
		rev = entry.Rev
	}
	return 0
}

// authorOf returns the original author of a revision, or "" if the commit cannot be read.
func (s *storeEnd) authorOf(ctx context.Context, rev engine.Rev) string {
	author, ok := s.authorByRev[rev]
	if ok || rev == 0 {
		return author
	}
	commit, err := s.Commit(ctx, rev)
	if err == nil {
		author = originalAuthor(&commit)
	}
	s.cacheAuthor(rev, author)
	return author
}

func (s *storeEnd) cacheAuthor(rev engine.Rev, author string) {
	if s.authorByRev == nil {
		s.authorByRev = make(map[engine.Rev]string)
	}
	s.authorByRev[rev] = author
}

// maxAuthorLookups is how many commits a read looks up for keys that are not part of a conflict.
const maxAuthorLookups = 64

// addAuthors fills in the authors that recentAuthors did not have: all of them if that is cheap, and otherwise only the
// authors that a conflict may name. items[i] is the answer to requests[i].
func (s *storeEnd) addAuthors(ctx context.Context, items []item, requests []readRequest) {
	revs := make(map[engine.Rev]bool)
	for i := 0; i < len(items) && len(revs) <= maxAuthorLookups; i++ {
		if items[i].author == "" {
			revs[items[i].authorRev] = true
		}
	}
	var wanted []*item
	for i := len(items) - 1; i >= 0; i-- { // newest first, which is the order in which a local store caches commits
		if items[i].author == "" && (len(revs) <= maxAuthorLookups || s.mayBeInConflict(&items[i], &requests[i])) {
			wanted = append(wanted, &items[i])
		}
	}
	s.readAuthorsAhead(ctx, wanted)
	for _, x := range wanted {
		x.author = s.authorOf(ctx, x.authorRev)
	}
}

// A commitReader is a store on a server, which can read many commits in one round trip.
type commitReader interface {
	ReadCommits(ctx context.Context, revs []engine.Rev) ([]engine.Commit, error)
}

// readAuthorsAhead fills the cache of authorOf, if the store is on a server.
func (s *storeEnd) readAuthorsAhead(ctx context.Context, items []*item) {
	server, ok := s.Store.(commitReader)
	if !ok {
		return
	}
	var revs []engine.Rev
	for _, x := range items {
		if _, isCached := s.authorByRev[x.authorRev]; !isCached && x.authorRev != 0 {
			revs = append(revs, x.authorRev)
		}
	}
	if len(revs) == 0 {
		return
	}
	commits, err := server.ReadCommits(ctx, revs)
	if err != nil { // authorOf tries them one by one.
		return
	}
	for _, rev := range revs { // A commit that has been trimmed has no author.
		s.cacheAuthor(rev, "")
	}
	for i := range commits {
		s.cacheAuthor(commits[i].Rev, originalAuthor(&commits[i]))
	}
}

// mayBeInConflict reports whether the receiver of an item may record a conflict. A contested winner has already met the loser in
// this store, so its lineage tells. Only the notes of long keys have no lineage.
func (s *storeEnd) mayBeInConflict(x *item, r *readRequest) bool {
	if !r.mayConflict {
		return false
	}
	return s.asksForLoser(r) || x.isHashed() || len(x.vector.unpack().losers) > 0
}
