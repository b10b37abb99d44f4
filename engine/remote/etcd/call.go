package etcd

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// A call sends a request to one member ("machine") of the etcd cluster after another, until one
// answers. store.Connection.Repeat decides when to give up. This file runs each try, and classifies
// its failure for Repeat.
//
// A try has no limit on its total time, because a large answer can take long. Instead, a watchdog
// cancels the try when the machine has been silent for too long. That limit starts short, so that a
// dead machine is soon skipped, and doubles with each try: 1 s, 2 s, 4 s, up to electionTime.

// electionTime is how long a call may wait for a leader. etcd needs about a second to elect one.
const electionTime = 10 * time.Second

// answerTime is how long the machine may be silent during the first try of a call. Tests change it.
var answerTime = time.Second

// uploadRate is the slowest uplink that a request allows for, in bytes per second. The progress of
// an upload cannot be observed, because the buffers of the kernel and of proxies can hold a whole
// request. So only a probe, a small extra request, can tell a slow uplink from a dead machine.
const uploadRate = 16 << 10

// quickTries is how many tries must time out before a request gets time for a slow upload. That
// time may use up electionTime, so the quicker remedies come first: another machine, or a new
// connection.
const quickTries = 2

// timeLimits are the limits of one try.
type timeLimits struct {
	connect time.Duration
	silence time.Duration // how long the machine may send nothing
	upload  time.Duration // extra time for the answer to begin, after a successful probe; may be 0
}

// call calls a gRPC method of etcd, such as "KV/Txn", and returns the answer. After a failure, it
// may try the next machine. So the request can arrive several times, and must be safe to repeat.
func (c *client) call(ctx context.Context, method string, request message) (message, error) {
	budget := newTimeBudget(request)
	var latest tryResult
	err := c.Repeat(ctx, len(c.hosts), func(connectTime time.Duration) (sent bool, err error) {
		t := try{c: c, host: c.host(), limits: budget.limits(connectTime)}
		latest = t.run(ctx, method, request)
		budget.extendAfter(latest)

		switch {
		case latest.err == nil, errors.Is(latest.err, engine.ErrReplaced):
			return latest.sent, latest.err
		case latest.isFinalRefusal():
			return false, explain(t.host, latest.err)
		}
		c.leaveHost(t.host, latest.isTimeout())
		return latest.sent, latest.retryError(t.host)
	})
	return latest.answer, err
}

// A timeBudget gives each try of a call more time than the previous try.
type timeBudget struct {
	silence    time.Duration // the limit for the next try
	uploadTime time.Duration // how long the request takes at uploadRate
	timeouts   int           // tries that have connected and then timed out
}

func newTimeBudget(request message) timeBudget {
	return timeBudget{silence: answerTime, uploadTime: time.Duration(len(request)) * time.Second / uploadRate}
}

// limits returns the limits for the next try.
func (b *timeBudget) limits(connectTime time.Duration) timeLimits {
	limits := timeLimits{connect: connectTime, silence: b.silence}
	if b.timeouts >= quickTries && b.uploadTime > answerTime {
		limits.upload = b.uploadTime
	}
	return limits
}

func (b *timeBudget) extendAfter(r tryResult) {
	b.silence = min(2*b.silence, electionTime)
	if r.sent && r.isTimeout() {
		b.timeouts++
	}
}

// A tryResult is the outcome of asking one machine.
type tryResult struct {
	answer message
	sent   bool // the machine may have processed the request
	err    error
}

func (r tryResult) isTimeout() bool { return r.err == os.ErrDeadlineExceeded }

// isFinalRefusal reports whether etcd has rejected the request itself, so that it had no effect.
func (r tryResult) isFinalRefusal() bool {
	refused, isRefusal := errors.AsType[*refusal](r.err)
	return isRefusal && r.sent && !refused.isUnclear()
}

// retryError returns the error from which Repeat decides whether to try again. Its class says
// whether the cluster may be electing a leader (store.ErrSoon), or the machine could not be used
// (store.ErrAway).
func (r tryResult) retryError(host string) error {
	class := store.ErrSoon
	if !r.sent || r.err == errOtherProtocol {
		class = store.ErrAway
	}
	return &store.Error{Text: explain(host, r.err).Error(), Class: class}
}

// A try sends a request once, to one machine.
type try struct {
	c      *client
	host   string
	limits timeLimits

	// before describes the cluster as the client knew it when the try began.
	before clusterState

	// watchdog cancels the try if the machine is too slow. It first allows limits.connect, then
	// firstByteTime for the answer to begin, and then limits.silence for each read of the answer.
	watchdog      *time.Timer
	firstByteTime time.Duration
	isConnected   bool // a connection was obtained, so the request may have been sent
}

// run sends the request and reads the answer.
func (t *try) run(ctx context.Context, method string, request message) tryResult {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	t.watchdog = time.AfterFunc(t.limits.connect, func() { cancel(os.ErrDeadlineExceeded) })
	defer t.watchdog.Stop()
	t.before = t.c.knownCluster()

	response, err := t.open(ctx, method, request)
	if err != nil {
		return t.fail(ctx, err)
	}
	defer response.Body.Close()

	response.Body = watchedBody{response.Body, t.watchdog, t.limits.silence}
	answer, err := readMessage(ctx, response)
	if err != nil {
		return t.fail(ctx, err)
	}

	err = t.c.updateCluster(t.host, t.before, answer.get(responseHeader).bytes)
	return tryResult{answer: answer, sent: t.isConnected, err: err}
}

// open sends the request, and returns when the answer begins.
func (t *try) open(ctx context.Context, method string, request message) (*http.Response, error) {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: t.onConnect})
	t.firstByteTime = t.limits.silence

	// Only a machine that answers a small request gets the extra time for an upload.
	if t.limits.upload > 0 {
		if err := t.c.probe(ctx, t.host); err != nil {
			return nil, err
		}
		t.firstByteTime += t.limits.upload
	}
	return t.c.open(ctx, t.host, method, request)
}

// onConnect is called whenever an HTTP request of the try has obtained its connection.
func (t *try) onConnect(httptrace.GotConnInfo) {
	t.isConnected = true
	t.watchdog.Reset(t.firstByteTime)
}

// fail works out why the try has failed, and whether the machine may have processed the request. If
// etcd asks for a new login, fail discards the session, so that the next try logs in again.
func (t *try) fail(ctx context.Context, err error) tryResult {
	c := t.c
	if refused, ok := errors.AsType[*refusal](err); ok {
		if c.needsLogin(refused) {
			c.setSession(session{})
			return tryResult{sent: false, err: err}
		}
		return tryResult{sent: t.isConnected && !refused.isFromLearner(), err: err}
	}

	// Until etcd has answered once, the cause may be a mistake in the setup: a certificate that is
	// not accepted, or a port that speaks another protocol.
	isFirstContact := !t.before.isKnown()
	if isFirstContact && c.secure != nil {
		secure := c.secure.Clone()
		secure.NextProtos = []string{"h2"}
		if tlsErr := store.NoTLS(t.host, secure, err); tlsErr != nil {
			return tryResult{sent: false, err: tlsErr}
		}
	}

	switch {
	case context.Cause(ctx) == os.ErrDeadlineExceeded:
		return tryResult{sent: t.isConnected, err: os.ErrDeadlineExceeded}
	case isFirstContact && t.isConnected:
		return tryResult{sent: true, err: errOtherProtocol}
	}
	return tryResult{sent: t.isConnected, err: err}
}

// probe sends a small request that has no effect, and waits for any answer.
func (c *client) probe(ctx context.Context, host string) error {
	r, err := c.open(ctx, host, "Maintenance/Status", nil)
	if err == nil {
		r.Body.Close()
	}
	return err
}

// A watchedBody restarts a watchdog at each read, so an answer may take long if it keeps arriving.
type watchedBody struct {
	io.ReadCloser
	watchdog *time.Timer
	silence  time.Duration
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.watchdog.Reset(b.silence)
	return b.ReadCloser.Read(p)
}
