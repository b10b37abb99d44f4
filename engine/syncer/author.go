package syncer

import (
	"context"
	"maps"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/history"
)

// The record of a conflict names the authors of both writes. This file finds the author of an item,
// which is a write on its way to another copy, and passes that name on.
//
// The sync metadata of a key has no author, because that would add half to its size. The author is
// read from a commit instead, and so is known for as long as the history keeps that commit:
//
//	message of the commit     author of its writes
//	any message of a user     the author of the commit
//	"sync from ada"           "ada"
//	"sync from ada, bob"      "ada or bob"
//	"sync from ada, others"   "ada or others"
//	"sync"                    unknown
const (
	// plainSyncMessage is the message of a commit by this package that names no author.
	plainSyncMessage  = "sync"
	syncMessagePrefix = "sync from "

	// maxAuthors is how many authors one message may name.
	maxAuthors = 3

	// otherAuthors stands for the unknown authors in a message that also names known ones.
	otherAuthors  = "others"
	unknownAuthor = ""

	// unknownAuthorRev means that no commit is known to name the author of a write.
	unknownAuthorRev engine.Rev = 0
)

// mergeMessage returns the message of the commit that merges items from another copy.
func mergeMessage(items []item) string {
	authors := make(map[string]bool)
	for i := range items {
		repeatsAuthor := i > 0 && items[i].author == items[i-1].author
		if repeatsAuthor {
			continue
		}
		for author := range strings.SplitSeq(items[i].author, " or ") {
			authors[author] = true
		}
	}

	hasUnknown := authors[unknownAuthor] || authors[otherAuthors]
	delete(authors, unknownAuthor)
	delete(authors, otherAuthors)
	names := slices.Sorted(maps.Keys(authors))
	if len(names) == 0 || len(names) > maxAuthors {
		return plainSyncMessage
	}
	if hasUnknown {
		names = append(names, otherAuthors)
	}
	return syncMessagePrefix + strings.Join(names, ", ")
}

// originalAuthor returns who made the writes of a commit, according to the table above.
func originalAuthor(c *engine.Commit) string {
	if names, ok := strings.CutPrefix(c.Message, syncMessagePrefix); ok {
		return strings.ReplaceAll(names, ", ", " or ")
	}
	if c.Message == plainSyncMessage {
		return unknownAuthor
	}
	return c.Author
}

// findAuthorRev returns the revision whose commit names the author of a key's current write, or
// unknownAuthorRev.
//
// Usually that commit wrote the value. But if a merge brings the value that a store already has, it
// may write only the metadata, and the commit of the value then belongs to an earlier write.
func findAuthorRev(tx engine.Tx, k *keyState) engine.Rev {
	isMergedWithValue := k.metadataRev == k.rev
	if k.noValue || k.latest.isSourceOf(k.version) || isMergedWithValue {
		return k.rev
	}

	// The metadata is stored again whenever a concurrent write loses to this one.
	if k.hasLosers() {
		return firstRevOfVersion(tx, k)
	}
	return k.metadataRev
}

// firstRevOfVersion goes back through the history of a key's metadata, and returns the revision
// that first stored its current version, or unknownAuthorRev.
func firstRevOfVersion(tx engine.Tx, k *keyState) engine.Rev {
	past, hasHistory := tx.(history.Tx)
	if !hasHistory {
		return unknownAuthorRev
	}

	for rev := k.metadataRev; rev > 0; {
		previous, err := past.VersionAt(syncFamily, k.id, rev-1)
		if err != nil {
			return unknownAuthorRev
		}
		if decodeMetadata(&previous).version != k.version {
			return rev
		}
		rev = previous.Rev
	}
	return unknownAuthorRev
}

// addAuthors looks up the missing authors of items: all of them if that is cheap, and otherwise
// only the authors that a conflict may name. items[i] is the answer to requests[i].
func (s *storeEnd) addAuthors(ctx context.Context, items []item, requests []readRequest) {
	looksUpAll := needFewLookups(items)

	// Go from the newest to the oldest, which is the order in which a store in a directory caches
	// commits.
	var selected []*item
	for i := len(items) - 1; i >= 0; i-- {
		if items[i].author != unknownAuthor {
			continue
		}
		if looksUpAll || s.mayBeInConflict(&items[i], &requests[i]) {
			selected = append(selected, &items[i])
		}
	}

	s.prefetchAuthors(ctx, selected)
	for _, write := range selected {
		write.author = s.authorOf(ctx, write.authorRev)
	}
}

// maxAuthorLookups is how many commits a read looks up for keys that are not part of a conflict.
const maxAuthorLookups = 64

// needFewLookups reports whether at most maxAuthorLookups commits name all the missing authors.
func needFewLookups(items []item) bool {
	revs := make(map[engine.Rev]bool)
	for i := range items {
		if items[i].author == unknownAuthor {
			revs[items[i].authorRev] = true
		}
		if len(revs) > maxAuthorLookups {
			return false
		}
	}
	return true
}

// mayBeInConflict reports whether the receiver of a write may record a conflict that involves it.
func (s *storeEnd) mayBeInConflict(write *item, request *readRequest) bool {
	if !request.mayConflict {
		return false
	}
	if request.isLoser {
		return true
	}

	// The losers travel first, so a winner has already met its loser in this store. If the two
	// conflict, the winner's metadata lists the loser. Only a long key, whose id is a hash, has no
	// such list.
	return write.isHashed() || write.hasLosers()
}

// authorOf returns the original author of a revision, or unknownAuthor if the commit cannot be
// read. It caches both results.
func (s *storeEnd) authorOf(ctx context.Context, rev engine.Rev) string {
	if rev == unknownAuthorRev {
		return unknownAuthor
	}
	if author, isCached := s.authorByRev[rev]; isCached {
		return author
	}

	author := unknownAuthor
	if commit, err := s.Commit(ctx, rev); err == nil {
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

// A commitReader is a store on a server, which can read many commits in one round trip.
type commitReader interface {
	ReadCommits(ctx context.Context, revs []engine.Rev) ([]engine.Commit, error)
}

// prefetchAuthors fills the cache of authorOf for some items, if the store is on a server.
func (s *storeEnd) prefetchAuthors(ctx context.Context, items []*item) {
	server, isServer := s.Store.(commitReader)
	if !isServer {
		return
	}

	var revs []engine.Rev
	for _, write := range items {
		_, isCached := s.authorByRev[write.authorRev]
		if !isCached && write.authorRev != unknownAuthorRev {
			revs = append(revs, write.authorRev)
		}
	}
	if len(revs) == 0 {
		return
	}

	commits, err := server.ReadCommits(ctx, revs)
	if err != nil {
		// authorOf will try the commits one by one.
		return
	}

	// The result lacks the commits that have been trimmed, whose authors stay unknown.
	for _, rev := range revs {
		s.cacheAuthor(rev, unknownAuthor)
	}
	for i := range commits {
		s.cacheAuthor(commits[i].Rev, originalAuthor(&commits[i]))
	}
}
