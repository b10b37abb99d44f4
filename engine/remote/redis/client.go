package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"sync"
	"time"

	"kvsh/engine/remote/store"
)

// This file has the path of a command through the client:
//
//	do, doAnd      choose a pipeline
//	doAll          retries until a server answers (store.Connection.Repeat)
//	pipeline.try   adds one try to a batch with the requests of other goroutines (pipeline.go)
//	serve          sends the batch on one connection
//	settle         hands each request its answers, and runs its follow-up
//
// A failure comes with the flag sent, which is true if the server may have executed the command. An
// error reply of Redis (a refusal) counts as not executed, and a broken connection as perhaps
// executed.

// A client sends commands to the master, the server that accepts the writes to the database. Many
// goroutines may call its methods at once.
//
// In Redis Cluster, the other servers redirect the client to the master. With Redis Sentinel, the
// client asks a sentinel for its address. If the master fails, one of its replicas takes over some
// seconds later.
type client struct {
	store.Connection
	username  string
	secure    *tls.Config       // nil without TLS
	urlAcks   int               // the option acks=N, or 0; see acks.go
	checkConn func(*conn) error // vets each new connection to a server

	// hosts are the servers in the database's address. If masterName is set, they are sentinels
	// instead, and it is their name for the master.
	hosts      []string
	masterName string

	// A pipeline sends the commands of many goroutines in batches. Slow commands are kept apart.
	shared     pipeline
	replicated pipeline // for writes that wait for replicas, so that a slow replica delays no reads
	uploads    pipeline // for large writes, so that a slow uplink delays no reads
	renewals   pipeline // for locks, whose leases would expire behind a large value on a slow link

	mu sync.Mutex // guards everything below

	// master is empty until a sentinel or a redirect names it. Until then, the client asks
	// hosts[hostIndex]. idle has the unused connections to the current address.
	master    string
	hostIndex int
	idle      []*conn

	sentinelAskedAt time.Time       // when a sentinel was last asked for the master
	hasMetMaster    bool            // a server that was the master has answered
	server          serverInfo      // of the server that has last answered INFO
	head            headSummary     // of the head that was read last
	told            map[string]bool // the notices that the user has been given
}

// do sends a command and returns the answer: a string, an int64, nil, or a slice of them.
//
// If the connection breaks before the answer arrives, do sends the command again, perhaps to
// another server. So the command must be safe to repeat. A commit is, because the server recognizes
// it by its ID.
func (c *client) do(ctx context.Context, args ...any) (any, error) {
	return c.doAnd(ctx, nil, args...)
}

// A followUp runs after a write, on the same connection, for example to wait for replicas. If it
// fails, the answer counts as lost, unless the error is a refusal. It runs on another goroutine,
// and may outlast a call whose context has ended.
type followUp func(cn *conn, answer any) error

// doAnd is like do. If then is not nil, doAnd runs it after the command has succeeded.
func (c *client) doAnd(ctx context.Context, then followUp, args ...any) (any, error) {
	answers, err := c.doAll(ctx, c.pipelineFor(args, then), then, args)
	if err != nil {
		return nil, err
	}
	return answers[0], nil
}

// pipelineFor chooses the pipeline for a command. A command with a follow-up counts as a write.
func (c *client) pipelineFor(command []any, then followUp) *pipeline {
	switch {
	case then == nil:
		return &c.shared
	case sizeOf(command) > store.LargeRequest:
		return &c.uploads
	}
	return c.forWrites()
}

// sizeOf returns about how many bytes the arguments of a command have.
func sizeOf(command []any) (size int) {
	for _, word := range command {
		switch word := word.(type) {
		case string:
			size += len(word)
		case []byte:
			size += len(word)
		}
	}
	return size
}

// forWrites returns the pipeline for commands that may have to wait for replicas.
func (c *client) forWrites() *pipeline {
	if c.acks() > 0 {
		return &c.replicated
	}
	return &c.shared
}

// doAll is doAnd on a given pipeline. If there are several commands, they must only read. They
// share a round trip, but are not atomic.
func (c *client) doAll(ctx context.Context, p *pipeline, then followUp, commands ...[]any) (answers []any, err error) {
	err = c.Repeat(ctx, len(c.hosts), func(limit time.Duration) (sent bool, err error) {
		answers, sent, err = p.try(ctx, c, &request{commands: commands, then: then, limit: limit})
		return sent, err
	})
	return answers, err
}

// serve sends the requests of a batch in one round trip, sets their outcomes, and releases the
// connection.
func (c *client) serve(ctx context.Context, cn *conn, requests []*request) {
	stopWatching := context.AfterFunc(ctx, func() { cn.Close() })
	defer func() {
		// stopWatching returns false if ctx has ended and the connection is being closed.
		isOpen := stopWatching()
		isReusable := isOpen && !cn.isBroken && !cn.isRetired
		c.release(cn, isReusable)
	}()

	replies, err := c.sendBatch(ctx, cn, requests)
	if err != nil {
		sent, explained := c.failCommand(cn, err)
		failAll(requests, sent, explained)
		return
	}

	for _, r := range requests {
		r.sent, r.err = c.settle(ctx, cn, r, replies[:len(r.commands)])
		replies = replies[len(r.commands):]
	}
}

// sendBatch sends the commands of all requests, and returns a reply for each command.
func (c *client) sendBatch(ctx context.Context, cn *conn, requests []*request) ([]reply, error) {
	var commands [][]any
	for _, r := range requests {
		commands = append(commands, r.commands...)
	}
	replies, err := cn.callAll(commands)
	if err != nil {
		return nil, err
	}

	// A success does not count if the sentinels have replaced this master meanwhile.
	hasSuccess := slices.ContainsFunc(replies, func(r reply) bool { return r.err == nil })
	if hasSuccess {
		if err := c.checkStillMaster(ctx, cn.addr); err != nil {
			return nil, err
		}
	}
	return replies, nil
}

// settle sets the answers of a request from its replies, and follows a cluster's ASK redirects.
// sent reports whether a server may have executed the request.
func (c *client) settle(ctx context.Context, cn *conn, r *request, replies []reply) (sent bool, err error) {
	isRedirected := false
	for i, reply := range replies {
		command := r.commands[i]
		if isRedirected {
			// The commands must run in order, but this one ran before the redirected command. So
			// run it again, which is safe because a request with several commands only reads.
			reply.answer, reply.err = cn.call(command)
		}

		refused, _ := errors.AsType[refusal](reply.err)
		otherServer := refused.to("ASK", cn.addr)
		if otherServer != "" {
			isRedirected = true
			if sent, err := c.redirect(ctx, otherServer, r, command); err != nil {
				return sent, err
			}
			continue
		}

		if err := r.accept(cn, reply); err != nil {
			return c.failCommand(cn, err)
		}
	}
	return true, nil
}

// accept records the reply to the request's next command, and runs the follow-up after a success.
func (r *request) accept(cn *conn, reply reply) error {
	r.answers = append(r.answers, reply.answer)
	if reply.err != nil || r.then == nil {
		return reply.err
	}
	return r.then(cn, reply.answer)
}

// redirect follows an ASK redirect: it sends one command to the server that the cluster is moving
// the database to. The client does not remember that server's address, because until the move is
// complete, each command has to try the old server first.
func (c *client) redirect(ctx context.Context, to string, r *request, command []any) (sent bool, err error) {
	cn, err := c.dial(ctx, to, r.limit)
	if err != nil {
		return false, explain(to, err)
	}
	defer cn.Close()
	defer context.AfterFunc(ctx, func() { cn.Close() })()

	cn.greetings = append(c.login(), asking)
	replies, err := cn.callAll([][]any{command})
	if err != nil {
		return !isRefusal(err), explain(to, err)
	}
	if err := r.accept(cn, replies[0]); err != nil {
		return !isRefusal(err), explain(to, err)
	}
	return true, nil
}

// failCommand handles the failure of a command. It returns whether the server may have executed the
// command, and the error to report.
func (c *client) failCommand(cn *conn, err error) (sent bool, explained error) {
	sent, cause := c.diagnose(cn, err)
	explained = c.rerouteAfter(cn.addr, cause)

	// Reconnect if the master may have changed, because this address may now lead to the new master.
	if sent || mayHaveNewMaster(explained) {
		cn.isRetired = true
	}
	return sent, explained
}

// diagnose returns whether the server may have executed a failed command, and why it has failed.
func (c *client) diagnose(cn *conn, err error) (sent bool, cause error) {
	if refused, ok := errors.AsType[refusal](err); ok {
		return false, c.explainReadOnly(refused)
	}

	// A server that rejects the client's certificate may do so only after the TLS handshake, which
	// looks like a broken connection. NoTLS connects again to find out.
	isNewConnection := cn.greeted.IsZero()
	if c.secure != nil && isNewConnection {
		if tlsErr := store.NoTLS(cn.addr, c.tlsConfig(cn.addr), err); tlsErr != nil {
			return false, tlsErr
		}
	}
	return true, err
}
