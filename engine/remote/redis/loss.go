package redis

import (
	"context"
	"strings"

	"kvsh/engine/remote"
	"kvsh/engine/remote/store"
)

// Redis can lose writes that it has acknowledged, and with them a whole database. The next write
// would then begin a new one as if nothing had happened. So no database is created on such a
// server, unless its URL has the option loss=allow. A database that exists keeps working.
//
//	the server                            loses writes             the fields of INFO
//	has no append-only file               in a crash               aof_enabled
//	has replicas, and no write waits      in a failover            connected_slaves
//	has an allkeys-* policy and a limit   when its memory is full  maxmemory, maxmemory_policy
//
// A server that does not report these fields counts as unsafe. INFO does not show appendfsync, so a
// power failure may still cost the last writes.

var _ store.CreationChecker = (*backend)(nil)

// risksIn returns the risks that an answer to INFO shows, as if no write waited for replicas.
func risksIn(info string) remote.Risks {
	aof, replicas := infoField(info, "aof_enabled"), infoField(info, "connected_slaves")
	policy := infoField(info, "maxmemory_policy")
	risks := remote.Risks{
		IsUnknown:   aof == "" || replicas == "" || policy == "",
		LacksAOF:    aof == "0",
		MayFailOver: replicas != "" && replicas != "0",
	}

	// The volatile-* policies are safe, because they evict only keys with a Redis expiry, and a
	// database depends on no such key.
	hasMemoryLimit := infoField(info, "maxmemory") != "0"
	if hasMemoryLimit && strings.HasPrefix(policy, "allkeys") {
		risks.EvictingPolicy = policy
	}
	return risks
}

// CheckCreate implements store.CreationChecker. Its refusal is a *remote.UnsafeError. It costs no
// round trip if the latest head that was read shows a database, or if the server is safe.
func (b *backend) CheckCreate(ctx context.Context) error {
	head := b.latestHead()
	if b.allowsLoss || head.exists || (head.wasRead && b.checkServer() == nil) {
		return nil
	}
	if h, err := b.Head(ctx); err != nil || h.Newest > 0 {
		return err
	}

	// A replica cannot speak for its master. This write changes nothing, but leads the client to
	// the master if the URL lists it, and otherwise fails as the real write would.
	if b.serverInfo().servesAsReplica {
		if _, err := b.do(ctx, "HDEL", b.keys[headKey], ""); err != nil {
			return err
		}
	}
	return b.checkServer()
}

// checkServer returns a *remote.UnsafeError unless the latest answer to INFO has come from a master
// that keeps this client's writes.
func (b *backend) checkServer() error {
	server := b.serverInfo()
	risks := server.risks

	// Sentinels exist to promote a replica, even if none is connected at the moment.
	risks.MayFailOver = (risks.MayFailOver || b.masterName != "") && b.acks() == 0
	if server.servesAsReplica {
		// The master discards whatever a writable replica has accepted.
		risks.MayFailOver = true
	}
	if risks == (remote.Risks{}) {
		return nil
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	return &remote.UnsafeError{Risks: risks, URL: b.url, Server: b.target(), User: b.username, HasPassword: b.Password != ""}
}

// tellOfEviction tells the user if the server may evict the database, which exists.
func (b *backend) tellOfEviction() {
	policy := b.serverInfo().risks.EvictingPolicy
	if policy != "" && !b.allowsLoss {
		b.tell("the server may evict this database: its maxmemory-policy is " + policy + ", and only noeviction and volatile-* are safe")
	}
}
