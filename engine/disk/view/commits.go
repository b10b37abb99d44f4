package view

import (
	"context"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/pipeline"
	"kvsh/engine/vfs"
)

// The author and the message of a commit are only in its log record. The log is a series of files
// called segments, which have no index. So looking up one revision reads all earlier records of its
// segment, and a command that walks through the history would do that again for each revision. This
// file answers such lookups from a cache.

// CommitOf returns the commit that a record describes, without its writes. If the author equals
// likelyAuthor, the result uses that string, which saves an allocation.
func CommitOf(r *log.Record, likelyAuthor string) engine.Commit {
	c := engine.Commit{Rev: r.Rev, Skipped: r.Skipped, Stamp: r.Stamp, Author: likelyAuthor, Message: string(r.Message)}
	if c.Author != string(r.Author) {
		c.Author = string(r.Author)
	}
	return c
}

// Commit returns a committed revision, without its writes, from its record in log/ or history/.
// Like Records, it returns engine.ErrHistoryGone if the record is no longer kept. For a revision
// that a fork has skipped, it returns the fork.
func (b *Base) Commit(dir *vfs.Dir, rev engine.Rev) (engine.Commit, error) {
	// Take the cache for the duration of the call. A concurrent call finds none and starts its own,
	// so readers never wait for each other.
	cache := b.commits.Swap(nil)
	if cache == nil {
		segments, _ := log.AllSegments(dir) // Records reports the error below
		cache = newCommitCache(segments)
	}

	commit, ok := cache.find(dir, rev)
	if ok {
		// Put the cache back, and close any cache that a concurrent call has left there.
		b.commits.Swap(cache).close()
		return commit, nil
	}
	cache.close()

	// The list of segments is out of date, or the record is gone or damaged. Records can tell
	// which.
	err := Records(context.Background(), dir, rev, rev, func(r *log.Record) error {
		commit = CommitOf(r, "")
		return nil
	})
	return commit, err
}

// A commitCache keeps what the search for one record has read anyway: the list of segments, and the
// earlier records of its segment. A walk through the history in either direction therefore reads
// each record once.
//
// The cache belongs to a Base, because whatever trims, rewrites or replaces the history also
// replaces the base.
type commitCache struct {
	segments []engine.Rev    // the first revision of each segment
	current  *segmentCommits // the segment of the last lookup
	lookups  int             // how many lookups current has served

	ahead pipeline.Pipeline[*segmentCommits] // reads ahead into spare; has at most one job
	spare *segmentCommits                    // belongs to that job while it runs
}

// A walk towards older revisions that has made denseLookups lookups in one segment probably needs
// nearly all of each segment. The next older segment is then read on another processor.
const denseLookups = 50

func newCommitCache(segments []engine.Rev) *commitCache {
	return &commitCache{
		segments: segments,
		current:  new(segmentCommits),
		ahead:    pipeline.New[*segmentCommits](true),
		spare:    new(segmentCommits),
	}
}

// close waits until no other goroutine reads the log. c may be nil.
func (c *commitCache) close() {
	if c != nil {
		c.ahead.Stop()
	}
}

// find returns the commit of a revision, or false if it cannot be read from the known segments.
func (c *commitCache) find(dir *vfs.Dir, rev engine.Rev) (engine.Commit, bool) {
	// Find the last segment that begins at or before rev.
	next, _ := slices.BinarySearch(c.segments, rev+1)
	if next == 0 {
		return engine.Commit{}, false
	}
	first := c.segments[next-1]

	if first != c.current.first {
		isDenseWalk := c.lookups >= denseLookups && first < c.current.first
		c.moveTo(first)
		if isDenseWalk && next > 1 {
			// The previous segment ends at revision first-1. Leave out that record, the only one of
			// the segment that can be huge.
			c.readAhead(dir, c.segments[next-2], first-2)
		}
	}

	c.lookups++
	if !c.current.readUpTo(dir, rev) {
		return engine.Commit{}, false
	}

	// A fork is alone in its segment, and stands for all of its revisions.
	var index, skipped engine.Rev
	if len(c.current.commits) == 1 {
		rev, skipped = c.current.end.Rev, c.current.end.Rev-first
	} else {
		index = rev - first
	}
	found := &c.current.commits[index]
	return engine.Commit{Rev: rev, Skipped: skipped, Stamp: found.stamp, Author: found.author, Message: found.message}, true
}

// moveTo makes the segment that begins at revision first the current one. If that segment has been
// read ahead, moveTo uses the result.
func (c *commitCache) moveTo(first engine.Rev) {
	if !c.ahead.IsEmpty() {
		c.current, c.spare = c.ahead.Take(), c.current
	}
	if c.current.first != first {
		c.current.reset(first)
	}
	c.lookups = 0
}

// readAhead begins to read a segment up to a revision.
func (c *commitCache) readAhead(dir *vfs.Dir, first, rev engine.Rev) {
	segment := c.spare
	segment.reset(first)
	c.ahead.Add(0, func() *segmentCommits {
		if !segment.readUpTo(dir, rev) {
			segment.reset(first) // Only a lookup that needs the unreadable record reports it.
		}
		return segment
	})
}

// A segmentCommits holds the commits at the start of one segment.
type segmentCommits struct {
	first   engine.Rev
	commits []cachedCommit // commits[i] is revision first+i
	end     log.Position   // the position after the last of them
	buf     []byte         // reused for reading
}

// A cachedCommit has only the fields that find needs. It is kept smaller than an engine.Commit
// because most cached commits are never asked for.
type cachedCommit struct {
	stamp           engine.Stamp
	author, message string
}

func (s *segmentCommits) reset(first engine.Rev) {
	s.first, s.commits, s.end = first, s.commits[:0], AfterRev(first-1)
}

// readUpTo adds the commits up to a revision. If it returns false, s must be reset.
func (s *segmentCommits) readUpTo(dir *vfs.Dir, rev engine.Rev) bool {
	if rev <= s.end.Rev {
		return true
	}

	// Consecutive records by the same author share one string.
	var author string
	reader := RecordReader{Dir: dir, At: s.end, buf: s.buf}
	unread, err := reader.scan(context.Background(), []engine.Rev{s.first}, rev, func(r *log.Record) error {
		if author != string(r.Author) {
			author = string(r.Author)
		}
		s.commits = append(s.commits, cachedCommit{r.Stamp, author, string(r.Message)})
		return nil
	})

	s.end = reader.At
	if cap(reader.buf) <= log.ScanBuffer { // A huge record must not stay in memory.
		s.buf = reader.buf
	}
	return unread == nil && err == nil
}
