package etcd

import (
	"errors"
	"strings"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// These are status codes of gRPC, as they appear in the header Grpc-Status.
const (
	codeOK               = "0"
	codeCanceled         = "1"
	codeUnknown          = "2"
	codeDeadlineExceeded = "4"
	codeInternal         = "13"
	codeUnavailable      = "14"
	codeDataLoss         = "15"
	codeUnauthenticated  = "16"
)

// A refusal is an error that etcd returned. Many of them share a status code, so only the text
// tells them apart. The client also makes up some refusals, which may have no code.
type refusal struct{ code, text string }

// errOtherProtocol means that the first answer did not look like etcd's. A bad network can cause
// that too, so another try may succeed.
var errOtherProtocol = &refusal{code: codeUnavailable, text: "is no etcd, or it uses TLS: then write etcds://"}

func (r *refusal) Error() string { return r.text }

func (r *refusal) mentions(part string) bool { return strings.Contains(r.text, part) }

// isUnclear reports whether the request may have had an effect, or may succeed later. etcd uses
// these codes for timeouts, leader elections and machines that are shutting down.
func (r *refusal) isUnclear() bool {
	switch r.code {
	case codeCanceled, codeUnknown, codeDeadlineExceeded, codeInternal, codeUnavailable, codeDataLoss:
		return true
	}
	return false
}

// isTokenExpired reports whether etcd wants a new token. The request had no effect.
func (r *refusal) isTokenExpired() bool {
	return r.code == codeUnauthenticated || r.mentions("auth store is old")
}

// isTokenMissing reports whether etcd has refused an anonymous request.
func (r *refusal) isTokenMissing() bool { return r.mentions("user name is empty") }

// isAuthDisabled reports whether etcd has refused a login because it needs none.
func (r *refusal) isAuthDisabled() bool { return r.mentions("authentication is not enabled") }

// isFromLearner reports whether the machine is a new member that is still catching up. Another
// machine may accept the request.
func (r *refusal) isFromLearner() bool { return r.mentions("not supported for learner") }

const outOfSpace = "is out of space: use etcdctl compact, defrag and alarm disarm"

// refusals maps a substring of a refusal's text to an explanation for the user, which follows the
// name of the host, and to the class by which callers recognize the error with errors.Is.
var refusals = map[string]struct {
	text  string
	class error
}{
	"too long for etcd":   {"sends an answer that is too long for etcd", store.ErrLongAnswer},
	"too large":           {"accepts no transaction of this size", engine.ErrServerTxTooLarge},
	"larger than max":     {"accepts no transaction of this size", engine.ErrServerTxTooLarge},
	"too many operations": {"accepts no transaction of so many keys", engine.ErrServerTxTooLarge},
	"space exceeded": {
		outOfSpace + "; if that frees too little, run kvsh compact --keep first, or raise --quota-backend-bytes",
		store.ErrFull,
	},
	"user name is empty": {
		"needs a user and a password: write USER@ before the host, and set KVSH_PASSWORD",
		engine.ErrUnavailable,
	},
	"password is empty":     {"needs a password: set KVSH_PASSWORD", engine.ErrUnavailable},
	"authentication failed": {"refused the password", engine.ErrUnavailable},
	"permission denied": {
		"does not permit this user to do that: its role needs readwrite on the prefix kvsh/NAME/",
		engine.ErrReadOnly,
	},
	"not supported for learner": {
		"is a new member of its cluster, which does not answer yet",
		engine.ErrUnavailable,
	},
	"no leader": {"cannot reach most machines of its cluster", engine.ErrUnavailable},
}

// explain turns an error from host into a *store.Error for the user. A refusal that is not in
// refusals keeps etcd's own words.
func explain(host string, err error) error {
	refused, ok := errors.AsType[*refusal](err)
	if !ok {
		return store.Explain(host, err)
	}

	for part, known := range refusals {
		if refused.mentions(part) {
			return &store.Error{Text: host + " " + known.text, Class: known.class}
		}
	}
	return &store.Error{Text: host + " " + strings.TrimPrefix(refused.text, "etcdserver: "), Class: engine.ErrUnavailable}
}
