package store

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"kvsh/engine"
	"kvsh/engine/remote"
	"kvsh/engine/remote/transfer"
)

// An Error has a message for the user, and a class for errors.Is. The text of the class is not a
// part of the message.
type Error struct {
	Text  string
	Class error // such as engine.ErrInvalid or ErrAway
}

func (e *Error) Error() string { return e.Text }

func (e *Error) Unwrap() error { return e.Class }

// ErrAgain means that a transaction has to begin again, because the server has lost commits that
// the transaction has read, as when a replica takes over without the newest commits. Normally, none
// of the lost commits had been acknowledged.
var ErrAgain = fmt.Errorf("lost before it was acknowledged: %w", engine.ErrReplaced)

// ErrReadsLost is the ErrAgain of a read or a commit whose snapshot is gone.
var ErrReadsLost = &Error{"the server has lost what this transaction has read", ErrAgain}

var (
	// ErrFull means that the server has no room for a write.
	ErrFull = fmt.Errorf("%w: %w", transfer.ErrNoRoom, engine.ErrUnavailable)

	// ErrNoMemory is the ErrFull of a Redis that is out of memory, where removing history is enough
	// to make room. The command layer recognizes it by syscall.ENOMEM.
	ErrNoMemory = fmt.Errorf("%w: %w", ErrFull, syscall.ENOMEM)
)

// CutOffError returns the remote.ErrCutOff of a replica. It is an ErrSoon, because the replica may
// be about to reconnect, or to replace its master.
func CutOffError(replica string) error {
	return &Error{replica + " is a replica that has lost its master, so its data may be old", errors.Join(ErrSoon, remote.ErrCutOff)}
}

// MaxAnswer is about how many bytes of memory an answer of a server may take. The largest answers
// are transactions from the log, which include the old and the new value of each key.
const MaxAnswer = 1 << 30

type answerLimitKey struct{}

// WithAnswerLimit returns a context for a speculative read. A backend may fail with ErrLongAnswer instead of downloading an answer
// of more than limit bytes.
func WithAnswerLimit(ctx context.Context, limit int) context.Context {
	return context.WithValue(ctx, answerLimitKey{}, min(limit, MaxAnswer))
}

// AnswerLimit returns the limit of WithAnswerLimit, or else MaxAnswer.
func AnswerLimit(ctx context.Context) int {
	limit, _ := ctx.Value(answerLimitKey{}).(int)
	return cmp.Or(limit, MaxAnswer)
}

// ErrLongAnswer means that an answer exceeds AnswerLimit.
var ErrLongAnswer = fmt.Errorf("the answer is too long: %w", engine.ErrUnavailable)

// MalformedAnswer returns the error for an answer that does not have the expected form.
func MalformedAnswer(detail string) error {
	return &Error{"the server sends answers that make no sense (" + detail + ")", engine.ErrUnavailable}
}

// IsClosed reports whether an error says that the server has closed the connection.
func IsClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// Explain turns a network or TLS error into a message for the user, such as "SERVER refused the
// connection". The result is an ErrAway, so Connection.Repeat may try another host. If err already
// is or wraps an *Error, Explain returns it unchanged.
func Explain(server string, err error) error {
	var (
		network net.Error
		lookup  *net.DNSError
		unknown x509.UnknownAuthorityError
	)
	text := err.Error()
	switch {
	case errors.As(err, new(*Error)):
		return err
	case strings.Contains(text, "invalid port"), strings.Contains(text, "unknown port"):
		text = "has no valid port"
	case errors.As(err, &lookup):
		return &Error{"cannot find the host " + lookup.Name, ErrAway}
	case errors.Is(err, syscall.ECONNREFUSED):
		text = "refused the connection"
	case IsClosed(err):
		text = "closed the connection"
	case errors.As(err, &unknown):
		text = "has a certificate of an unknown authority: KVSH_TLS_CACERT can name the file of that authority"
	case strings.Contains(text, "tls: certificate required"), strings.Contains(text, "tls: bad certificate"):
		text = "accepts only clients with a certificate that it knows: set KVSH_TLS_CERT and KVSH_TLS_KEY"
	case errors.As(err, &network) && network.Timeout():
		text = "does not answer"
	}
	return &Error{server + " " + text, ErrAway}
}

// historyGoneError returns the error for a revision that is older than the log.
func historyGoneError(at, first engine.Rev) error {
	return fmt.Errorf("revision %d: %w: history begins at revision %d", at, engine.ErrHistoryGone, first)
}
