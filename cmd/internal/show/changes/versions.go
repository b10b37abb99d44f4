package changes

import (
	"context"
	"iter"

	"kvsh/cmd/internal/dbconn"
	"kvsh/engine"
	"kvsh/engine/remote"
)

// A VersionReader reads the versions of a key, and the commits that wrote them.
//
// On a server, the versions form a chain: the commit of each version holds the version that it
// replaced. Versions therefore has to download a commit to move on, and the reader keeps that
// commit for Commit instead of downloading it again. A VersionReader is not safe for concurrent
// use.
type VersionReader struct {
	Store  dbconn.Reader
	passed engine.Commit // the commit that Versions has read last; only on a server
}

// Versions yields the retained versions of a key, newest first, as history.Store.Versions does.
func (r *VersionReader) Versions(ctx context.Context, family, key string) iter.Seq2[engine.Entry, error] {
	if server, ok := r.Store.(remote.Store); ok {
		return server.VersionsAndCommits(ctx, family, key, func(c engine.Commit) { r.passed = c })
	}
	return r.Store.Versions(ctx, family, key)
}

// Commit returns the commit of a version. It needs no round trip if Versions has just moved on from that version.
func (r *VersionReader) Commit(ctx context.Context, rev engine.Rev) (engine.Commit, error) {
	if r.passed.Rev == rev {
		return r.passed, nil
	}
	return r.Store.Commit(ctx, rev)
}
