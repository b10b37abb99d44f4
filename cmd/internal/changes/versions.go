package changes

import (
	"context"
	"iter"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/remote"
	"kvsh/engine"
)

// A VersionReader reads the versions of a key, and the commits that wrote them. A server finds each version in the commit of the
// next newer version, so the reader keeps that commit instead of downloading it again.
type VersionReader struct {
	Store  dbconn.Reader
	passed engine.Commit
}

// Versions is as in history.Store.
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
