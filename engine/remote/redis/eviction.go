package redis

import (
	"context"
	"fmt"
	"strings"

	"kvsh/engine/remote"
	"kvsh/engine/remote/store"
)

// A Redis that serves as a cache evicts keys when it runs out of memory. With an allkeys-* policy
// it may evict a whole database, and the next write would begin a new one as if nothing had
// happened. So no database is created there, unless its URL has the option eviction=allow. A
// database that exists keeps working, so that its data can be moved elsewhere.
//
// The volatile-* policies are safe, because they evict only keys with a Redis expiry, and a
// database depends on no such key.

var _ store.CreationChecker = (*backend)(nil)

// evictingPolicy returns the maxmemory-policy in an answer to INFO if it lets the server evict any
// key, and otherwise "".
func evictingPolicy(info string) string {
	policy := infoField(info, "maxmemory_policy")
	hasMemoryLimit := infoField(info, "maxmemory") != "0"
	if hasMemoryLimit && strings.HasPrefix(policy, "allkeys") {
		return policy
	}
	return ""
}

// CheckCreate implements store.CreationChecker. It costs no round trip once a server that does not
// evict has answered any command.
func (b *backend) CheckCreate(ctx context.Context) error {
	server := b.serverInfo()
	isKnownToBeSafe := server.hasAnswered && server.evictingPolicy == ""
	if isKnownToBeSafe || b.allowsEviction {
		return nil
	}

	head, err := b.Head(ctx)
	policy := b.serverInfo().evictingPolicy
	if err != nil || head.Newest > 0 || policy == "" {
		return err
	}
	return fmt.Errorf("%w (maxmemory-policy is %s)", remote.ErrEvicts, policy)
}

// tellOfEviction tells the user if the server may evict the database, which exists.
func (b *backend) tellOfEviction() {
	policy := b.serverInfo().evictingPolicy
	if policy != "" && !b.allowsEviction {
		b.tell("the server may evict this database: its maxmemory-policy is " + policy + ", and only noeviction and volatile-* are safe")
	}
}
