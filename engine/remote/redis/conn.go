package redis

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// This file has a connection to one Redis server. A command goes through these layers:
//
//	call, callAll   send one plain command, or a batch that may include scripts
//	roundTrip       decides whether the greetings go first, and marks a failed connection as broken
//	exchange        writes the commands, and reads their replies within a time limit
//	send, answer    encode and decode RESP2
//
// The greetings are the handshake of a connection (greet.go). To save a round trip, they usually
// travel in front of the next commands.

const (
	// answerTime is how long a server may be silent once it has answered the greetings.
	answerTime = 10 * time.Second

	// workTime is added to answerTime for each MiB of commands, because Redis sends nothing while
	// it executes them.
	workTime = 2 * time.Second

	// copyTime is added to answerTime for each MiB of storedBytes.
	copyTime = 500 * time.Millisecond

	// writeChunk is how many bytes must leave within the time limit.
	writeChunk = 64 << 10
)

// storedBytes is an argument of a script that says how much of the server's data the script copies.
// It extends the time limit for the answer.
type storedBytes int64

// timeToCopy returns the time that the storedBytes in some commands add to the time limit.
func timeToCopy(commands [][]any) (d time.Duration) {
	for _, command := range commands {
		for _, word := range command {
			if size, ok := word.(storedBytes); ok {
				d += time.Duration(size>>20) * copyTime
			}
		}
	}
	return d
}

// A conn is a connection to a server or a sentinel. Its Read and Write renew the deadline, so a
// transfer may take long, but fails if it stalls for the time limit. A conn serves one goroutine at
// a time, except that another may close it to interrupt a call.
type conn struct {
	net.Conn
	addr      string
	r         *bufio.Reader
	w         *bufio.Writer
	limit     time.Duration
	greetings []greeting // sent with the next command; nil once they were answered
	greeted   time.Time  // when they were answered
	scripts   scriptCache
	waits     map[time.Duration]reply // the replies to WAIT since the latest callAll, by timeout
	isBroken  bool                    // an answer may be missing or half read
	isRetired bool                    // close the connection after the current batch
}

// A reply is the answer to a command, or its error.
type reply struct {
	answer any
	err    error
}

// A greeting is a command of the handshake, such as AUTH. Its answer decides whether the connection
// can be used.
type greeting struct {
	command []any
	check   func(answer any, err error) error
}

func (c *conn) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.limit)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

func (c *conn) Write(b []byte) (written int, err error) {
	for chunk := range slices.Chunk(b, writeChunk) {
		if err := c.SetWriteDeadline(time.Now().Add(c.limit)); err != nil {
			return written, err
		}
		n, err := c.Conn.Write(chunk)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// dial connects to a server or a sentinel, without greeting it. limit is the time for connecting,
// and is also the connection's time limit until greetings have been answered.
func (c *client) dial(ctx context.Context, addr string, limit time.Duration) (*conn, error) {
	dialing, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	nc, err := (&net.Dialer{Control: limitUnsent}).DialContext(dialing, "tcp", addr)
	if err == nil && c.secure != nil {
		secure := tls.Client(nc, c.tlsConfig(addr))
		if err = secure.HandshakeContext(dialing); err != nil {
			nc.Close()
			if errors.As(err, new(tls.RecordHeaderError)) || dialing.Err() != nil {
				err = errors.New("does not answer with TLS: try redis:// instead of rediss://")
			}
		}
		nc = secure
	}
	if err != nil {
		return nil, err
	}

	cn := &conn{Conn: nc, addr: addr, limit: limit, scripts: scriptCache{evals: map[*program]int{}}, waits: map[time.Duration]reply{}}
	cn.r, cn.w = bufio.NewReaderSize(cn, 64<<10), bufio.NewWriterSize(cn, 64<<10)
	return cn, nil
}

// call sends a command that is not a script, and reads the answer.
func (c *conn) call(command []any) (any, error) {
	replies, err := c.roundTrip([][]any{command})
	if err != nil {
		return nil, err
	}
	return replies[0].answer, replies[0].err
}

// callAll sends commands that may be scripts, and reads their replies. If the server does not find
// a script by its hash, a second round trip sends its text, so it runs after the other commands.
func (c *conn) callAll(commands [][]any) ([]reply, error) {
	clear(c.waits)
	sent, isHashed := make([][]any, len(commands)), make([]bool, len(commands))
	for i, command := range commands {
		sent[i], isHashed[i] = c.scripts.wireForm(command, true)
	}
	replies, err := c.roundTrip(sent)
	if err != nil {
		return nil, err
	}

	var resent [][]any
	var positions []int
	for i, r := range replies {
		if isHashed[i] && c.scripts.needsText(r.err) {
			withText, _ := c.scripts.wireForm(commands[i], false)
			resent, positions = append(resent, withText), append(positions, i)
		}
	}
	if len(resent) == 0 {
		return replies, nil
	}

	secondReplies, err := c.roundTrip(resent)
	for i, r := range secondReplies {
		replies[positions[i]] = r
	}
	return replies, err
}

// wait runs WAIT, and returns how many replicas have the writes of this connection. One WAIT covers
// a whole batch, so its reply is reused until the next callAll.
func (c *conn) wait(replicas int, timeout time.Duration) (any, error) {
	r, ok := c.waits[timeout]
	if !ok {
		r.answer, r.err = c.call([]any{"WAIT", replicas, timeout.Milliseconds()})
		c.waits[timeout] = r
	}
	return r.answer, r.err
}

// roundTrip sends commands and reads their replies. If the server refuses a command, the refusal is
// in that command's reply. If roundTrip itself returns an error, the connection is broken.
func (c *conn) roundTrip(commands [][]any) ([]reply, error) {
	if c.isBroken {
		return nil, net.ErrClosed
	}

	if c.mustGreetFirst(commands) {
		if _, err := c.exchange(nil); err != nil {
			return nil, c.markBroken(err)
		}
	}
	replies, err := c.exchange(commands)
	if err != nil {
		return nil, c.markBroken(err)
	}
	return replies, nil
}

// mustGreetFirst reports whether the greetings need a round trip of their own before some commands.
func (c *conn) mustGreetFirst(commands [][]any) bool {
	// Until the server has answered, the time limit is too short for an upload on a slow link.
	isLarge := func(command []any) bool { return sizeOf(command) > store.LargeRequest }
	isFirstUpload := c.greeted.IsZero() && slices.ContainsFunc(commands, isLarge)

	// Redis holds back its answers to the greetings while it runs a script that came with them.
	hasSlowScript := timeToCopy(commands) > 0

	return isFirstUpload || hasSlowScript
}

// markBroken takes the connection out of use after an error, and returns the error to report.
func (c *conn) markBroken(err error) error {
	c.isBroken = true
	_, usesTLS := c.Conn.(*tls.Conn)
	wasClosedInHandshake := c.greetings != nil && store.IsClosed(err)
	if wasClosedInHandshake && !usesTLS {
		return errors.New("closes new connections: if it uses TLS, write rediss:// instead of redis://")
	}
	return err
}

// exchange writes the pending greetings and some commands, and returns the replies to the commands.
func (c *conn) exchange(commands [][]any) ([]reply, error) {
	for _, g := range c.greetings {
		c.send(g.command)
	}
	size := 0
	for _, command := range commands {
		size += c.send(command)
	}
	// Flush also returns the error of an earlier write.
	if err := c.w.Flush(); err != nil {
		return nil, err
	}

	if err := c.checkGreetings(); err != nil {
		return nil, err
	}

	// A server that has answered its greetings gets time for its work. A sentinel is never greeted,
	// and keeps the short limit for connecting.
	if !c.greeted.IsZero() {
		c.limit = answerTime + time.Duration(size>>20)*workTime + timeToCopy(commands)
		defer func() { c.limit = answerTime }()
	}
	return c.readReplies(len(commands))
}

// checkGreetings reads and checks the answers to the pending greetings, if there are any.
func (c *conn) checkGreetings() error {
	if c.greetings == nil {
		return nil
	}
	for _, g := range c.greetings {
		if err := g.check(c.answer()); err != nil {
			return err
		}
	}
	c.greetings, c.greeted = nil, time.Now()
	return nil
}

func (c *conn) readReplies(count int) ([]reply, error) {
	replies := make([]reply, count)
	for i := range replies {
		answer, err := c.answer()
		if err != nil && !isRefusal(err) {
			return nil, err
		}
		replies[i] = reply{answer, err}
	}
	return replies, nil
}

// send buffers a command, and returns its size. The encoding is RESP2:
// https://redis.io/docs/latest/develop/reference/protocol-spec/
func (c *conn) send(args []any) (size int) {
	fmt.Fprintf(c.w, "*%d\r\n", len(args))
	for _, arg := range args {
		text, ok := arg.([]byte)
		if !ok {
			text = fmt.Append(nil, arg)
		}
		fmt.Fprintf(c.w, "$%d\r\n", len(text))
		c.w.Write(text)
		c.w.WriteString("\r\n")
		size += len(text)
	}
	return size
}

const (
	// maxDepth limits the nesting of an answer. The answer to XRANGE has three levels of lists.
	maxDepth = 8

	// itemSize is the memory that an item of an answer is assumed to take beside its text.
	itemSize = 64
)

// answer reads one reply: a string, an int64, nil, or a []any of them. An error reply is returned
// as a refusal. The port may belong to something other than Redis, so size and nesting are limited.
func (c *conn) answer() (any, error) {
	left := store.MaxAnswer
	return c.item(&left, maxDepth)
}

// item reads an answer or a part of one. It subtracts the item's size from *left, the bytes that
// the rest of the answer may take. depth is how many levels the item may have, including its own.
// The first byte gives the type:
//
//	+OK        a simple string
//	-ERR ...   an error
//	:7         an integer
//	$3         a string of 3 bytes on the next line; $-1 is nil
//	*2         a list of the next 2 items; *-1 is nil
func (c *conn) item(left *int, depth int) (any, error) {
	line, err := c.r.ReadSlice('\n')
	if err == bufio.ErrBufferFull {
		return nil, c.tooLong()
	}
	if err != nil {
		return nil, err
	}

	kind, text := line[0], strings.TrimRight(string(line[1:]), "\r\n")
	if *left -= itemSize + len(text); *left < 0 || depth == 0 {
		return nil, c.tooLong()
	}

	switch kind {
	case '+':
		return text, nil
	case '-':
		if _, inner, ok := strings.Cut(text, ": -"); ok && strings.HasPrefix(text, "ERR Error running script") {
			// Redis 6 wraps the error of a command that a script has called.
			text = inner
		}
		return nil, refusal(text)
	}

	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil, !strings.ContainsRune(":$*", rune(kind)):
		// This is not RESP, but perhaps the status line of a web server. Show it to the user.
		return nil, refusal(string(kind) + text)
	case kind == ':':
		return n, nil
	case n < 0:
		return nil, nil
	case n > int64(*left):
		return nil, c.tooLong()
	case kind == '$':
		*left -= int(n)
		return c.text(int(n))
	}

	// Limit the allocation, because n may be wrong.
	list := make([]any, 0, min(n, 1000))
	for range n {
		item, err := c.item(left, depth-1)
		if isRefusal(err) {
			// The unread rest of the list would be mistaken for the next answer. So return an error
			// that is not a refusal, which marks the connection as broken.
			return nil, explain(c.addr, err)
		}
		if err != nil {
			return nil, err
		}
		list = append(list, item)
	}
	return list, nil
}

// text reads a string of n bytes and the CRLF after it. n may be wrong, so beyond the first MiB,
// memory is allocated only as the data arrives.
func (c *conn) text(n int) (string, error) {
	var b strings.Builder
	b.Grow(min(n, 1<<20))
	for b.Len() < n {
		part, err := c.r.Peek(min(n-b.Len(), c.r.Size()))
		if err != nil {
			return "", err
		}
		b.Write(part)
		_, _ = c.r.Discard(len(part))
	}
	_, err := c.r.Discard(len("\r\n"))
	return b.String(), err
}

func (c *conn) tooLong() error {
	return &store.Error{Text: c.addr + " sends an answer that is too long for Redis", Class: store.ErrLongAnswer}
}

// A refusal is an error that the server returned.
type refusal string

func (e refusal) Error() string { return string(e) }

func isRefusal(err error) bool { return errors.As(err, new(refusal)) }

// to returns the address in a cluster's redirect, such as "MOVED 3999 10.0.0.2:6379". answer is the
// kind of redirect to look for, MOVED or ASK. For any other refusal, the result is "". If the
// redirect names no host, it refers to the host of server, which has sent it.
func (e refusal) to(answer, server string) string {
	f := strings.Fields(string(e))
	if len(f) != 3 || f[0] != answer {
		return ""
	}
	colon := strings.LastIndexByte(f[2], ':')
	host, _, _ := net.SplitHostPort(server)
	return net.JoinHostPort(cmp.Or(f[2][:max(colon, 0)], host), f[2][colon+1:])
}

// refusals maps the start of an error reply to an explanation for the user, and to the class of the
// error, which decides among other things whether the call is retried.
var refusals = map[string]struct {
	text  string
	class error
}{
	"NOAUTH":      {"needs a password: set KVSH_PASSWORD", engine.ErrUnavailable},
	"WRONGPASS":   {"refused the password", engine.ErrUnavailable},
	"NOPERM":      {"does not permit this user to do that", engine.ErrReadOnly},
	"READONLY":    {"is a replica, which is read-only", engine.ErrReadOnly},
	"OOM":         {"is out of memory", store.ErrNoMemory},
	"TOOLARGE":    {"accepts no transaction whose old and new values exceed 1 GiB", engine.ErrServerTxTooLarge},
	"MISCONF":     {"cannot write to its disk, and so accepts no writes", engine.ErrUnavailable},
	"BUSY":        {"is busy with a long script", engine.ErrUnavailable},
	"MOVED":       {"does not have the database", store.ErrMoved},
	"LOADING":     {"is still loading its data", store.ErrSoon},
	"NOREPL":      {"has too few replicas to accept writes", store.ErrSoon},
	"CLUSTERDOWN": {"is in a cluster that is down", store.ErrSoon},
	"ASK":         {"is moving the database to another server", store.ErrSoon},
	"TRYAGAIN":    {"is moving the database to another server", store.ErrSoon},
	"MASTERDOWN":  {"has lost its master", store.ErrSoon},
	"UNBLOCKED":   {"has become a replica", store.ErrSoon},
}

// deniedInScript matches the error that prelude.lua raises for a forbidden command. Redis surrounds
// that error with text of its own.
var deniedInScript = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`this user has no permissions to run the '\w+' command`)
})

// explain turns an error from the server at addr into a *store.Error for the user.
func explain(addr string, err error) error {
	refused, ok := errors.AsType[refusal](err)
	if !ok {
		return store.Explain(addr, err)
	}

	switch {
	case refused == errCutOff:
		return store.CutOffError(addr)
	case deniedInScript().MatchString(string(refused)):
		refused = "NOPERM " + refusal(deniedInScript().FindString(string(refused)))
	case strings.Contains(string(refused), "Unknown Redis command called from"), strings.Contains(string(refused), "Unknown command called from"):
		return &store.Error{Text: addr + " lacks a command: kvsh needs Redis 6.0 or later", Class: engine.ErrUnavailable}
	}

	for begin, known := range refusals {
		if strings.HasPrefix(string(refused), begin) {
			if begin == "NOPERM" {
				// Keep the server's words, which name the forbidden command or key.
				known.text += strings.Replace(string(refused), begin, ":", 1)
			}
			return &store.Error{Text: addr + " " + known.text, Class: known.class}
		}
	}
	return &store.Error{Text: addr + " answers: " + string(refused), Class: engine.ErrUnavailable}
}
