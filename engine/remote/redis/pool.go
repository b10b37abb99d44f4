package redis

import (
	"cmp"
	"context"
	"errors"
	"time"

	"kvsh/engine/remote/store"
)

// The client keeps a pool of idle connections to one address, its target. The target is c.master if
// a sentinel or a cluster's redirect has named a master, and otherwise one of the hosts in the URL.
// When an error suggests that the master has moved, the pool is emptied and the target changes:
//
//	the error                                     the new target
//	a MOVED redirect                              the server that it names
//	store.ErrAway (the server is unreachable)     the next host
//	store.ErrSoon (a failover may be under way)   the next host

// target returns the address of the master, or of a host that may know it. The caller has locked
// mu.
func (c *client) target() string { return cmp.Or(c.master, c.hosts[c.hostIndex]) }

// acquire returns an idle connection, or opens a new one. limit is the time allowed for connecting.
// The caller must pass the connection to release.
func (c *client) acquire(ctx context.Context, limit time.Duration) (*conn, error) {
	c.mu.Lock()
	addr := c.target()
	isSentinel := c.masterName != "" && c.master == ""
	idle := c.takeIdle()
	c.mu.Unlock()
	if idle != nil {
		return idle, nil
	}

	if isSentinel {
		master, err := c.findMaster(ctx, addr, limit)
		if err != nil {
			return nil, err
		}
		addr = master
	}
	return c.connect(ctx, addr, limit)
}

// takeIdle removes a connection from the pool, or returns nil. The caller has locked mu.
func (c *client) takeIdle() *conn {
	if len(c.idle) == 0 {
		return nil
	}
	cn := c.idle[len(c.idle)-1]
	c.idle = c.idle[:len(c.idle)-1]

	if time.Since(cn.greeted) > roleCheckInterval {
		cn.greetings = c.greetAgain()
	}
	return cn
}

// connect opens a new connection to a server, and vets it with c.checkConn. The handshake (the
// greetings) is not sent until the first command.
func (c *client) connect(ctx context.Context, addr string, limit time.Duration) (*conn, error) {
	cn, err := c.dial(ctx, addr, limit)
	if err != nil {
		return nil, c.rerouteAfter(addr, err)
	}

	cn.greetings = c.greet()
	// Closing the connection interrupts the check if ctx ends.
	defer context.AfterFunc(ctx, func() { cn.Close() })()
	if err := c.checkConn(cn); err != nil {
		cn.Close()
		return nil, c.rerouteAfter(addr, err)
	}
	return cn, nil
}

// release returns a connection to the pool, or closes it if it is not reusable or the master has
// moved.
func (c *client) release(cn *conn, isReusable bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if isReusable && cn.addr == c.target() {
		c.idle = append(c.idle, cn)
	} else {
		cn.Close()
	}
}

// rerouteAfter changes the target if an error of the server at addr suggests that the master has
// moved. It returns the error to report.
func (c *client) rerouteAfter(addr string, err error) error {
	refused, _ := errors.AsType[refusal](err)
	newMaster := refused.to("MOVED", addr)
	explained := explain(addr, err)
	if newMaster == "" && !mayHaveNewMaster(explained) {
		return explained
	}

	wasMaster := c.leaveServer(addr, newMaster)
	if wasMaster && errors.Is(explained, store.ErrAway) {
		// The class store.ErrSoon makes the call wait for a failover.
		return &store.Error{Text: explained.Error() + ", and no replica has replaced it yet", Class: store.ErrSoon}
	}
	return explained
}

func mayHaveNewMaster(err error) bool {
	return errors.Is(err, store.ErrAway) || errors.Is(err, store.ErrSoon)
}

// leaveServer changes the target from addr to newMaster or, if that is empty, to the next host. It
// reports whether addr was c.master, as opposed to a host from the URL or an outdated target.
func (c *client) leaveServer(addr, newMaster string) (wasMaster bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if addr != c.target() {
		// Another call has already changed the target.
		return false
	}

	c.closeIdle()
	wasMaster = c.master != ""
	c.master = newMaster
	if newMaster == "" {
		c.hostIndex = (c.hostIndex + 1) % len(c.hosts)
	}
	return wasMaster
}

// closeIdle closes the idle connections. The caller has locked mu.
func (c *client) closeIdle() {
	for _, cn := range c.idle {
		cn.Close()
	}
	c.idle = nil
}

// Close implements store.Backend.
func (c *client) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closeIdle()
	return nil
}
