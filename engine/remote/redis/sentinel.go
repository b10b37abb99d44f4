package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"kvsh/engine/remote/store"
)

// With ?sentinel=MASTER in the URL, its hosts are Redis Sentinels: processes that monitor the
// master, and promote a replica if it fails. A master that they have replaced may go on accepting
// writes for a while, and these writes are later discarded. The client reduces that risk in two
// ways. findMaster prefers a sentinel that can reach a quorum of its peers, and checkStillMaster
// asks again after an answer of the master, unless a sentinel was asked within the last second.

// An opinion is what one sentinel says about the master.
type opinion struct {
	sentinel, master string
	quorum           quorum
}

// A quorum says whether a sentinel reaches enough other sentinels for a failover.
type quorum int

const (
	quorumUnknown quorum = iota // for example, because the user may not run CKQUORUM
	quorumReached
	quorumLost
)

// secondOpinionTime is how long a silent sentinel may delay a client that already has the address
// of a master. It is a function because tests change store.Patience.
func secondOpinionTime() time.Duration { return store.Patience / 8 }

// findMaster asks the given sentinel for the master, and makes that server the client's target.
// limit is the time allowed for connecting and for each answer.
//
// A sentinel without a quorum may be cut off together with a master that the others have replaced.
// So such a sentinel is believed only if no other sentinel reports a quorum in time.
func (c *client) findMaster(ctx context.Context, sentinel string, limit time.Duration) (master string, err error) {
	begin := time.Now()
	o, err := c.opinionOf(ctx, sentinel, limit)
	if err != nil {
		return "", c.rerouteAfter(sentinel, err)
	}
	if o.quorum == quorumLost {
		// The other sentinels are probably as far away as this one.
		travelTime := time.Since(begin)
		o = c.preferQuorum(ctx, o, travelTime+secondOpinionTime())
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.master != o.master {
		c.closeIdle()
	}
	if o.sentinel != sentinel {
		// Next time, ask the sentinel with the quorum first.
		c.hostIndex = slices.Index(c.hosts, o.sentinel)
	}
	c.master, c.sentinelAskedAt = o.master, time.Now()
	return o.master, nil
}

// preferQuorum asks the other sentinels in parallel, and returns the first opinion that has a quorum. If none arrives within the
// limit, it returns fallback.
func (c *client) preferQuorum(ctx context.Context, fallback opinion, limit time.Duration) opinion {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	others := slices.DeleteFunc(slices.Clone(c.hosts), func(host string) bool { return host == fallback.sentinel })
	opinions := make(chan opinion, len(others))
	for _, sentinel := range others {
		go func() {
			o, _ := c.opinionOf(ctx, sentinel, limit) // After an error, the quorum is unknown.
			opinions <- o
		}()
	}

	for range others {
		if o := <-opinions; o.quorum == quorumReached {
			return o
		}
	}
	return fallback
}

// opinionOf asks a sentinel for the master and for its quorum. Both questions share a round trip.
func (c *client) opinionOf(ctx context.Context, sentinel string, limit time.Duration) (opinion, error) {
	cn, err := c.dial(ctx, sentinel, limit)
	if err != nil {
		return opinion{}, err
	}
	defer cn.Close()
	defer context.AfterFunc(ctx, func() { cn.Close() })()
	if err := c.logInToSentinel(cn); err != nil {
		return opinion{}, err
	}

	cn.send([]any{"SENTINEL", "GET-MASTER-ADDR-BY-NAME", c.masterName})
	cn.send([]any{"SENTINEL", "CKQUORUM", c.masterName})
	if err := cn.w.Flush(); err != nil {
		return opinion{}, err
	}

	// The first answer is the master's host and port.
	answer, err := cn.answer()
	if isRefusedWith(err, "NOAUTH") {
		err = c.sentinelRefusal(sentinel)
	}
	if err != nil {
		return opinion{}, err
	}
	address, _ := answer.([]any)
	if len(address) != 2 {
		return opinion{}, &store.Error{Text: sentinel + " knows no master with the name " + c.masterName, Class: store.ErrAway}
	}
	o := opinion{sentinel: sentinel, master: net.JoinHostPort(fmt.Sprint(address[0]), fmt.Sprint(address[1]))}

	// The second answer says whether the sentinel has a quorum.
	_, err = cn.answer()
	switch {
	case err == nil:
		o.quorum = quorumReached
	case isRefusedWith(err, "NOQUORUM"):
		o.quorum = quorumLost
	}
	return o, nil
}

// logInToSentinel tries each login until one is accepted. It ignores refusals, because a sentinel
// often needs no password, and then refuses any. If it needs one and accepts no login, the next
// command fails.
func (c *client) logInToSentinel(cn *conn) error {
	for _, command := range c.sentinelLogins() {
		if _, err := cn.call(command); !isRefusal(err) {
			return err
		}
	}
	return nil
}

// isRefusedWith reports whether err is a refusal with the given error code.
func isRefusedWith(err error, code string) bool {
	refused, _ := errors.AsType[refusal](err)
	return strings.HasPrefix(string(refused), code)
}

// checkStillMaster returns an error if a sentinel names a master other than addr. It does nothing
// without sentinels, or if one was asked within roleCheckInterval.
//
// A master that was paused, for example with its virtual machine, may have been replaced meanwhile.
// It answers for some seconds as if it were still the master, and then loses those writes.
func (c *client) checkStillMaster(ctx context.Context, addr string) error {
	c.mu.Lock()
	sentinel := c.hosts[c.hostIndex]
	needsCheck := c.masterName != "" && time.Since(c.sentinelAskedAt) >= roleCheckInterval
	c.mu.Unlock()
	if !needsCheck {
		return nil
	}

	master, err := c.findMaster(ctx, sentinel, secondOpinionTime())
	if err == nil && master != addr {
		return &store.Error{Text: addr + " is no longer the master", Class: store.ErrSoon}
	}
	if err != nil {
		// The master has answered, so do not fail because of the sentinel. The next check asks the
		// next sentinel.
		c.mu.Lock()
		defer c.mu.Unlock()
		c.sentinelAskedAt, c.hostIndex = time.Now(), (c.hostIndex+1)%len(c.hosts)
	}
	return nil
}
