package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// A client calls the methods of etcd over gRPC, which is HTTP/2 with protocol buffers. Many
// goroutines may use a client at once.
//
// It holds the state that calls share: the connections, the member ("machine") of the cluster that
// is currently asked, the login token, and the newest revision that etcd has reported. A later
// answer with an older revision reveals that etcd has lost data. call.go has the retry loop.
type client struct {
	store.Connection
	username     string
	hosts        []string
	scheme       string
	secure       *tls.Config                         // nil without TLS
	newTransport func(*tls.Config) http.RoundTripper // replaced by tests

	// quota is etcd's storage limit in bytes. It is 0 until it has been read from the metrics.
	quota atomic.Int64

	mu sync.Mutex // guards everything below

	// Calls normally share the connections of http. While large requests are being uploaded, small
	// ones use bypass, so that they do not wait behind them. bypass is nil until it is needed.
	http    *http.Client
	bypass  *http.Client
	uploads int // the number of large requests in flight

	hostIndex int // the machine to ask, as an index into hosts
	session   session
	cluster   clusterState

	// isReplaced means that etcd has lost transactions. It stays set, because the revision no longer
	// shows the loss once others have written enough.
	isReplaced bool
}

func newClient(a *store.Address, how store.Connection, secure *tls.Config) *client {
	// Wait no longer for a leader than electionTime, even if the user allows more.
	how.Wait = min(how.Wait, electionTime)
	c := &client{
		Connection:   how,
		username:     a.User,
		hosts:        a.Hosts,
		scheme:       "http",
		secure:       secure,
		newTransport: newTransport,
	}
	if secure != nil {
		c.scheme = "https"
	}
	c.connectAgain()
	return c
}

// connectAgain makes later calls use new connections. Running calls keep their connections. The
// caller must hold mu.
func (c *client) connectAgain() {
	c.http = &http.Client{Transport: c.newTransport(c.secure)}
	c.bypass = nil
}

// newTransport returns a transport that speaks only HTTP/2, with TLS unless secure is nil.
func newTransport(secure *tls.Config) http.RoundTripper {
	protocols := new(http.Protocols)
	protocols.SetHTTP2(secure != nil)
	protocols.SetUnencryptedHTTP2(secure == nil)

	// Clone the TLS configuration, because net/http adds the protocol h2 to it. That would break
	// the requests for the time and the metrics, which need HTTP/1.
	return &http.Transport{TLSClientConfig: secure.Clone(), Protocols: protocols, IdleConnTimeout: time.Minute}
}

// connections returns the HTTP client to use for a request. The caller must call done once the
// answer has begun or the request has failed.
func (c *client) connections(request message) (_ *http.Client, done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case len(request) > store.LargeRequest:
		c.uploads++
		return c.http, c.endUpload
	case c.uploads == 0:
		return c.http, func() {}
	case c.bypass == nil:
		c.bypass = &http.Client{Transport: c.newTransport(c.secure)}
	}
	return c.bypass, func() {}
}

func (c *client) endUpload() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.uploads--
}

// Close implements store.Backend. The store has ended all calls, so only idle connections remain.
func (c *client) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.http.CloseIdleConnections()
	if c.bypass != nil {
		c.bypass.CloseIdleConnections()
	}
	return nil
}

// host returns the machine to ask.
func (c *client) host() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hosts[c.hostIndex]
}

// leaveHost moves on to the next machine after a failure, unless another call has already done so.
// After a timeout, it also makes later calls use new connections.
func (c *client) leaveHost(host string, isTimeout bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// A timeout may mean that the network has silently dropped the connection.
	if isTimeout {
		c.connectAgain()
	}
	if c.hosts[c.hostIndex] == host {
		c.hostIndex = (c.hostIndex + 1) % len(c.hosts)
	}
}

// A clusterState describes the cluster according to its answers so far.
type clusterState struct {
	id       uint64
	revision uint64 // the newest revision of etcd in any answer
}

// isKnown reports whether the cluster has answered yet.
func (s clusterState) isKnown() bool { return s.id != 0 }

func (c *client) knownCluster() clusterState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cluster
}

// updateCluster records the cluster ID and the revision in the header of an answer. Once an answer
// has had an older revision or another cluster ID, as after a restore of etcd from a backup, it
// returns an engine.ErrReplaced.
//
// before is the state from before the request was sent. The revision is compared with that state
// and not with c.cluster, because the answers to concurrent requests arrive in any order.
func (c *client) updateCluster(host string, before clusterState, header message) error {
	id := header.get(headerCluster).number
	revision := header.get(headerRevision).number

	c.mu.Lock()
	defer c.mu.Unlock()
	isOtherCluster := c.cluster.isKnown() && c.cluster.id != id
	isRolledBack := revision != 0 && revision < before.revision
	if isOtherCluster || isRolledBack {
		c.isReplaced = true
	}
	if c.isReplaced {
		return &store.Error{Text: host + " has lost transactions: it is back with older data", Class: engine.ErrReplaced}
	}

	c.cluster = clusterState{id: id, revision: max(c.cluster.revision, revision)}
	return nil
}

// Replaced implements store.Backend. It reports whether updateCluster has detected a loss.
func (c *client) Replaced() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isReplaced
}

// A session is the result of a login. It is zero until the client has logged in.
type session struct {
	token    string // proves that the password was accepted
	isPublic bool   // etcd needs no password
}

func (s session) isEstablished() bool { return s.token != "" || s.isPublic }

func (c *client) currentSession() session {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session
}

func (c *client) setSession(s session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.session = s
}

// login returns the token for a request, or "" if it needs none. Unless the client has a session,
// login exchanges the password for a new token.
func (c *client) login(ctx context.Context, host string) (token string, err error) {
	current := c.currentSession()
	if current.isEstablished() || c.username == "" {
		return current.token, nil
	}
	if c.Password == "" {
		// explain recognizes this text, and tells the user to set KVSH_PASSWORD.
		return "", &refusal{text: "password is empty"}
	}

	request := message(nil).bytes(authUser, c.username).bytes(authPassword, c.Password)
	r, err := c.send(ctx, host, "Auth/Authenticate", "", request)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()

	answer, err := readMessage(ctx, r)
	if refused, ok := errors.AsType[*refusal](err); ok && refused.isAuthDisabled() {
		c.setSession(session{isPublic: true})
		if c.Notice != nil {
			c.Notice(engine.Notice{Text: "the server needs no password: anyone who can reach it can use it"})
		}
		return "", nil
	}
	if err != nil {
		return "", err
	}

	token = string(answer.get(authToken).bytes)
	c.setSession(session{token: token})
	return token, nil
}

// needsLogin reports whether a new login may cure a refusal: the token has expired, or etcd has
// begun to require one.
func (c *client) needsLogin(r *refusal) bool {
	return r.isTokenExpired() || (c.username != "" && r.isTokenMissing())
}
