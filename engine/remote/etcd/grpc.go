package etcd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"net/url"

	"kvsh/engine/remote/store"
)

// This file implements the part of gRPC that kvsh needs, on top of net/http. A call is an HTTP/2
// POST to a path such as /etcdserverpb.KV/Txn, with one message in its body. The answer is one
// message or, for a watch, a stream of them. A failed call usually still has the HTTP status 200,
// and reports its error in Grpc-Status and Grpc-Message. Such an error becomes a refusal
// (refusal.go).

// gRPC sends each message in a frame: one byte that says whether the message is compressed, its
// length in four big-endian bytes, and the message.
const (
	frameHeaderSize = 5
	uncompressed    = 0
)

// maxPreallocation limits the memory that is reserved for a message before it arrives, because the
// length in the frame may be wrong.
const maxPreallocation = 1 << 20

// open logs in if necessary, sends a request, and returns when the answer begins. It does not
// retry. The caller reads the answer with readMessage, and must close its body.
func (c *client) open(ctx context.Context, host string, method string, request message) (*http.Response, error) {
	token, err := c.login(ctx, host)
	if err != nil {
		return nil, err
	}
	return c.send(ctx, host, method, token, request)
}

// send is like open, with a given token. If the token is empty, the request is anonymous.
func (c *client) send(ctx context.Context, host, method, token string, request message) (*http.Response, error) {
	r, err := newRequest(ctx, c.scheme+"://"+host+"/etcdserverpb."+method, token, request)
	if err != nil {
		return nil, err
	}

	connections, done := c.connections(request)
	answer, err := connections.Do(r)
	done()
	// Drop the method and the URL that net/http adds to the text of an error.
	if wrapper, ok := errors.AsType[*url.Error](err); ok {
		err = wrapper.Err
	}
	if err != nil {
		return nil, err
	}

	if answer.StatusCode != http.StatusOK {
		answer.Body.Close()
		refused := &refusal{text: "answers: " + answer.Status}
		if answer.StatusCode >= http.StatusInternalServerError {
			// A gateway may have passed the request on, so the outcome is unclear.
			refused.code = codeUnavailable
		}
		return nil, refused
	}
	return answer, nil
}

// newRequest wraps a message in an HTTP request.
func newRequest(ctx context.Context, address, token string, m message) (*http.Request, error) {
	frame := binary.BigEndian.AppendUint32([]byte{uncompressed}, uint32(len(m)))
	frame = append(frame, m...)
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(frame))
	if err != nil {
		return nil, err
	}

	// Hasleader makes a machine refuse at once if it has no leader.
	r.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	r.Header.Set("Hasleader", "true")
	if token != "" {
		r.Header.Set("Token", token)
	}
	return r, nil
}

// readMessage returns the next message of an answer. It refuses to download a message that is
// longer than store.AnswerLimit(ctx).
func readMessage(ctx context.Context, answer *http.Response) (message, error) {
	var header [frameHeaderSize]byte
	if _, err := io.ReadFull(answer.Body, header[:]); err != nil {
		return nil, cmp.Or(statusError(answer), err)
	}
	size := int64(binary.BigEndian.Uint32(header[1:]))
	if size > int64(store.AnswerLimit(ctx)) {
		// explain recognizes this text, and turns it into a store.ErrLongAnswer.
		return nil, &refusal{text: "sends an answer that is too long for etcd"}
	}

	var m bytes.Buffer
	// Buffer.ReadFrom wants MinRead spare bytes, and would otherwise grow the buffer at the end.
	m.Grow(int(min(size, maxPreallocation)) + bytes.MinRead)
	if _, err := io.CopyN(&m, answer.Body, size); err != nil {
		return nil, cmp.Or(statusError(answer), err)
	}
	return m.Bytes(), nil
}

// statusError returns the refusal in the gRPC status of an answer that has ended, or nil. The
// status is in the trailers, or in the headers if the answer has no body.
func statusError(answer *http.Response) error {
	for _, h := range []http.Header{answer.Trailer, answer.Header} {
		code := h.Get("Grpc-Status")
		if code != "" && code != codeOK {
			text, _ := url.PathUnescape(h.Get("Grpc-Message"))
			return &refusal{code: code, text: text}
		}
	}
	return nil
}
