package store

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"kvsh/engine"
)

// This file has the retry policy that the Redis and etcd clients share. It reports servers that are
// gone within seconds, but waits much longer for a failover, in which the servers choose a new
// master or leader. A call tries the hosts in rotation, and each failure decides how it goes on:
//
//	the try fails with    another try follows            the deadline
//	ErrMoved              always                         stays
//	ErrSoon               for up to Connection.Wait,     is reset during that wait
//	                      or while a host is untried
//	ErrAway               during a failover, after a     moves only for the second try of a host
//	                      host's first try, or while a   that ran out of quickConnectTime
//	                      second try is owed
//	any of these, or      if an answer was lost          is reset once, if the call has waited
//	any other error                                      a long time for that answer
//
// No try follows a failure after the deadline, or an error that settles the outcome (isFinal).
// Concurrent calls that wait for the same failover share their tries through an outage (outage.go).
// The calls of a commit share a delivery (commit.go).

// These are the classes of errors after which another try may help. An error has at most one.
var (
	// ErrAway means that this server is unreachable or unusable, for example because it has refused
	// the connection or does not answer. Another host may work.
	ErrAway = engine.Errorf(engine.ErrUnavailable, "no connection")

	// ErrMoved means that the server has redirected the client, as with MOVED in a Redis cluster.
	ErrMoved = engine.Errorf(engine.ErrUnavailable, "another server has the database")

	// ErrSoon means that the servers are expected to work again soon, for example because they are
	// electing a leader or loading their data. This file calls any such period a failover.
	ErrSoon = engine.Errorf(engine.ErrUnavailable, "the servers are not ready yet")
)

// A LostError means that a command was sent, but that there was no clear answer.
type LostError struct{ error }

func (e LostError) Unwrap() error { return e.error }

// Patience is how long servers may take to accept a connection, to answer the first command on it,
// and to come back after a connection broke. So a call that has to connect reports servers that are
// gone within two seconds, plus a second for each further host that is silent. Tests raise it, for
// busy machines.
var Patience = 1800 * time.Millisecond

const (
	// quickConnectTime is how long a server may take to accept a connection while there are other
	// hosts to try.
	quickConnectTime = 200 * time.Millisecond

	// secondTryTime is the least that a server gets after quickConnectTime was too short. It allows
	// for a TLS handshake across the globe.
	secondTryTime = 900 * time.Millisecond

	// The pause between two tries begins at 0, and grows by pauseStep up to maxPause.
	pauseStep = 10 * time.Millisecond
	maxPause  = 100 * time.Millisecond

	// After quickTries, which take about a second, servers that are not ready are asked only once
	// per slowPause. Each try may open a connection, and a failover can take a minute.
	quickTries = 15
	slowPause  = time.Second
)

// A Connection says how to reach the servers of a database.
type Connection struct {
	Password string
	Wait     time.Duration       // how long to wait while the servers choose a new master or leader
	Notice   func(engine.Notice) // if not nil, it is told why a call takes long

	// SentinelPassword is empty if the sentinels of Redis need none, or have the same as the
	// servers.
	SentinelPassword string

	// ReadsCutOffReplica makes the client use a Redis replica that has lost its master.
	ReadsCutOffReplica bool

	outage atomic.Value // the latest outage
}

// Repeat calls try until a server answers, or until waiting longer makes no sense. After a failure,
// try should ask the next of the hosts. limit is how long it may take to connect. It reports in
// sent whether the server may have executed the command. The command can then arrive several times,
// and must have no further effect.
//
// The longest wait is c.Wait + slowPause + Patience in a failover, and Patience otherwise. The
// first lost answer can reset that deadline, and each host can add secondTryTime once. A try that
// has connected is not interrupted.
func (c *Connection) Repeat(ctx context.Context, hosts int, try func(limit time.Duration) (sent bool, err error)) error {
	r := c.newRetry(ctx, hosts)
	for r.tries = 1; ; r.tries++ {
		result := r.attempt(try)
		if result.err != nil {
			awaitOverdue(ctx, result.endedAt)
		}
		if isFinal(result.err) {
			return result.err
		}

		r.recordFailure(result)
		if ctx.Err() != nil {
			return r.finalError(ctx.Err())
		}
		r.deadline = r.nextDeadline()
		if !r.canRetryHelp() || !time.Now().Before(r.deadline) {
			return r.finalError(r.cause)
		}

		r.tellIfSlow()
		Pause(ctx, r.pause())
	}
}

// awaitOverdue waits for ctx to end if its deadline has passed. A dialer can notice that deadline
// before ctx does, and the server must not be blamed for it.
func awaitOverdue(ctx context.Context, now time.Time) {
	if deadline, ok := ctx.Deadline(); ok && !now.Before(deadline) {
		<-ctx.Done()
	}
}

// isFinal reports whether the result of a try also settles what has become of the earlier tries.
func isFinal(err error) bool {
	return err == nil || errors.Is(err, engine.ErrReplaced) || errors.Is(err, engine.ErrUnknownOutcome)
}

// A retry is the state of one call of Repeat.
type retry struct {
	connection *Connection
	delivery   *delivery
	hosts      int
	begin      time.Time
	deadline   time.Time
	tries      int  // the number of the current try, from 1
	hasTold    bool // the user knows why the call waits

	// recordFailure sets the remaining fields.
	latest       tryResult
	cause        error // the error that best explains why there is no answer
	lostAnswers  int   // the tries that the server may have executed without answering
	inFailover   bool  // the call is waiting because a server has returned ErrSoon
	owedUntilTry int   // the try by which each host that was cut short has had a second one
}

// A tryResult is the result of one try.
type tryResult struct {
	err     error
	sent    bool // the server may have executed the command
	endedAt time.Time

	// wasCutShort means that the host's first try has used up quickConnectTime.
	wasCutShort bool
}

func (c *Connection) newRetry(ctx context.Context, hosts int) *retry {
	d, isCommit := ctx.Value(deliveryKey{}).(*delivery)
	if !isCommit {
		d = &delivery{caller: ctx}
	}
	now := time.Now()
	return &retry{connection: c, delivery: d, hosts: hosts, begin: now, deadline: now.Add(Patience)}
}

// attempt makes the current try. If another call has run into the same outage since the previous
// try, it spares the servers, and repeats the previous error.
func (r *retry) attempt(try func(limit time.Duration) (sent bool, err error)) tryResult {
	isStillDown := r.connection.outageOf(r.latest.err).lastTry.After(r.latest.endedAt)
	if isStillDown {
		return tryResult{err: r.latest.err, endedAt: time.Now()}
	}

	start, limit := time.Now(), r.connectLimit()
	sent, err := try(limit)
	wasQuickFirstTry := limit == quickConnectTime && r.tries <= r.hosts
	wasCutShort := wasQuickFirstTry && time.Since(start) >= limit

	if errors.Is(err, ErrSoon) {
		r.connection.recordOutage(err)
	}
	return tryResult{err: err, sent: sent, endedAt: time.Now(), wasCutShort: wasCutShort}
}

// connectLimit returns how long the current try may take to connect.
func (r *retry) connectLimit() time.Duration {
	switch {
	case r.inFailover:
		// The old master may be silent, so leave time for the next host.
		return max(quickConnectTime, time.Until(r.deadline)/2)
	case r.tries < r.hosts:
		return quickConnectTime
	}
	return max(quickConnectTime, time.Until(r.deadline))
}

// recordFailure adds a failed try to the state from which the following methods decide.
func (r *retry) recordFailure(result tryResult) {
	r.latest = result
	if result.sent {
		r.lostAnswers++
		r.delivery.wasResent = true
	}
	if result.wasCutShort {
		r.owedUntilTry = r.tries + r.hosts
	}

	if r.failedWith(ErrMoved) {
		r.cause = cmp.Or(r.cause, result.err)
		return
	}
	if r.failedWith(ErrAway) && r.inFailover {
		// A host is often down during a failover, so the failover remains the cause.
		return
	}
	mayWait := time.Since(r.begin) < r.connection.Wait && r.delivery.caller.Err() == nil
	r.inFailover = r.failedWith(ErrSoon) && mayWait
	r.cause = result.err
}

// failedWith reports whether the error of the latest try has the given class.
func (r *retry) failedWith(class error) bool { return errors.Is(r.latest.err, class) }

// nextDeadline returns the deadline after a failed try. Each reason for more time applies only for
// a while or only once, so every call ends.
func (r *retry) nextDeadline() time.Time {
	isAwaitingFailover := r.inFailover && r.failedWith(ErrSoon)
	isFirstLostAnswer := r.latest.sent && r.lostAnswers == 1

	var timeLeft time.Duration
	switch {
	case isAwaitingFailover && r.isLongOutage():
		timeLeft = slowPause + Patience
	case isAwaitingFailover:
		timeLeft = Patience
	case isFirstLostAnswer && time.Since(r.begin) > 2*Patience:
		// An established connection was silent for long. A new connection still gets its chance.
		timeLeft = Patience
	case r.owesSecondTry():
		timeLeft = max(secondTryTime, time.Until(r.deadline))
	default:
		return r.deadline
	}
	return time.Now().Add(timeLeft)
}

// canRetryHelp reports whether another try may succeed, or may reveal what has become of the
// command. After a lost answer any error is retried, because only an answer can reveal that.
func (r *retry) canRetryHelp() bool {
	isFirstRound := r.tries <= r.hosts
	mayFindReadyHost := r.failedWith(ErrSoon) && r.tries < r.hosts
	hasHostsLeft := (r.failedWith(ErrAway) && isFirstRound) || mayFindReadyHost || r.owesSecondTry()
	return hasHostsLeft || r.failedWith(ErrMoved) || r.inFailover || r.lostAnswers > 0
}

// owesSecondTry reports whether a host that was cut short has yet to get its longer, second try.
// That host may merely be far away, so it gets this try even if a silent host has used up the time
// until the deadline.
func (r *retry) owesSecondTry() bool { return r.failedWith(ErrAway) && r.tries < r.owedUntilTry }

// isLongOutage reports whether the servers are still not ready after quickTries, of this call or of
// all calls together.
func (r *retry) isLongOutage() bool {
	return r.failedWith(ErrSoon) && max(r.tries, r.connection.outageOf(r.latest.err).tries) > quickTries
}

// finalError returns the error of a call that gives up because of cause.
func (r *retry) finalError(cause error) error {
	if r.lostAnswers > 0 {
		return LostError{cause}
	}
	return cause
}

// tellIfSlow tells the user, once, about a failover that takes noticeable time.
func (r *retry) tellIfSlow() {
	isSlow := r.inFailover && time.Since(r.begin) > Patience
	if isSlow && !r.hasTold {
		r.connection.tellOutage(r.cause)
		r.hasTold = true
	}
}

// pause returns how long to wait before the next try.
func (r *retry) pause() time.Duration {
	if r.isLongOutage() {
		return slowPause
	}
	return min(time.Duration(r.tries-1)*pauseStep, maxPause)
}

// Pause waits for some time, or until the context ends.
func Pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
