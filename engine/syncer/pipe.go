package syncer

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"kvsh/engine"
)

// A store on another machine is synced through a pipe, typically the standard input and output of
// "ssh HOST kvsh DB sync --stdio". The process that runs SyncPipe is the client, and the process
// that runs Serve is the responder. The client has these layers:
//
//	remoteEnd       turns each method call of the sync into a frame (remote.go, frame.go)
//	pipeTransport   sends the frame, and waits for the frame that answers it
//	pipe            delimits frames in the byte stream; the responder uses it too
//	watchdog        closes the connection if it stays silent (watchdog.go)

// A NoAnswerError means that the program behind a pipe does not answer as the command "kvsh DB sync
// --stdio" would. Got is the start of its output.
type NoAnswerError struct{ Got string }

func (e *NoAnswerError) Error() string {
	if e.Got == "" {
		return "the other side ended without an answer"
	}
	return fmt.Sprintf("the other side wrote %q, which is no answer of sync --stdio", e.Got)
}

func noAnswer(got []byte) error {
	return &NoAnswerError{Got: string(got[:min(len(got), 100)])}
}

// A SilenceError means that a connection was closed because nothing arrived for too long.
type SilenceError struct{ Duration time.Duration }

func (e *SilenceError) Error() string {
	return fmt.Sprintf("the connection was silent for %s, and has been closed", e.Duration)
}

func (e *SilenceError) Unwrap() error { return engine.ErrUnavailable }

// A pipe is one side of a connection. It reads and writes frames. Several goroutines may write, but
// only one may read.
type pipe struct {
	in      *bufio.Reader
	out     io.Writer
	writing sync.Mutex // held while a frame is written to out
}

// ErrOtherProtocol is returned by SyncPipe and Serve if the other side speaks another version of
// the protocol. They refuse it before the first call, so that no store is changed.
var ErrOtherProtocol = engine.Errorf(engine.ErrUnsupported, "the two ends use different sync protocols: upgrade kvsh at both ends")

// maxBanner is how many bytes a login script may print before the responder's greeting.
const maxBanner = 64 << 10

// openPipe exchanges the greetings, with which both sides begin. It skips up to maxSkipped bytes
// before the other side's greeting, and returns them.
func openPipe(in io.Reader, out io.Writer, maxSkipped int) (p *pipe, skipped string, err error) {
	// If the write fails, read on, because the other side's output may say why.
	_, writeErr := io.WriteString(out, greeting)

	p = &pipe{in: bufio.NewReaderSize(in, 1<<16), out: out}
	var got []byte
	for !endsWithGreeting(got) {
		if len(got) >= maxSkipped+len(greeting) {
			return nil, "", noAnswer(got)
		}
		c, err := p.in.ReadByte()
		if err != nil {
			return nil, "", noAnswer(got)
		}
		got = append(got, c)
	}

	banner, isSameVersion := bytes.CutSuffix(got, []byte(greeting))
	if !isSameVersion {
		return nil, "", ErrOtherProtocol
	}
	if writeErr != nil {
		return nil, "", &NoAnswerError{}
	}
	return p, string(banner), nil
}

// endsWithGreeting reports whether b ends with the greeting of any version of the protocol.
func endsWithGreeting(b []byte) bool {
	line, isComplete := bytes.CutSuffix(b, []byte("\n"))
	withoutVersion := bytes.TrimRight(line, "0123456789")
	return isComplete && bytes.HasSuffix(withoutVersion, []byte(greetingPrefix))
}

// write sends a frame with a single Write, because each Write may become a packet.
func (p *pipe) write(frame []byte) error {
	p.writing.Lock()
	defer p.writing.Unlock()
	buf := make([]byte, 0, binary.MaxVarintLen64+len(frame))
	buf = binary.AppendUvarint(buf, uint64(len(frame)))
	_, err := p.out.Write(append(buf, frame...))
	return err
}

// read returns the next frame, in a new buffer.
func (p *pipe) read() ([]byte, error) {
	size, err := binary.ReadUvarint(p.in)
	if err != nil {
		return nil, err
	}
	if size > uint64(maxFrame) {
		return nil, &NoAnswerError{"a frame that is too long"}
	}

	// The announced size may be wrong, so grow the buffer only as the bytes arrive. Each step
	// copies the bytes so far, and fills the rest of the larger buffer.
	frame := []byte{}
	for len(frame) < int(size) {
		grown := make([]byte, min(4*len(frame)+64<<10, int(size)))
		if _, err := io.ReadFull(p.in, grown[copy(grown, frame):]); err != nil {
			return nil, io.ErrUnexpectedEOF
		}
		frame = grown
	}
	return frame, nil
}

// A pipeTransport is the client's side of a pipe. It closes the connection if the responder stays
// silent during a call.
type pipeTransport struct {
	pipe     *pipe
	watchdog *watchdog
	close    func() error
}

// roundTrip sends the frame of a call and returns the frame of its answer. After an error, the
// connection is closed.
func (t *pipeTransport) roundTrip(ctx context.Context, o op, frame []byte) ([]byte, error) {
	t.watchdog.start(silenceLimit)
	defer t.watchdog.stop()

	if err := t.pipe.write(frame); err != nil {
		return nil, t.disconnect(ctx)
	}
	if o == opWait {
		// If ctx ends, opStop makes the responder answer at once, and the connection stays usable.
		unregister := context.AfterFunc(ctx, func() { _ = t.pipe.write(encodeCall(call{op: opStop})) })
		defer unregister()
	}

	for {
		answer, err := t.pipe.read()
		if err != nil {
			return nil, t.disconnect(ctx)
		}
		if len(answer) > 0 { // an empty frame is a heartbeat
			return answer, nil
		}
	}
}

// disconnect closes a connection that has failed, and returns the best explanation.
func (t *pipeTransport) disconnect(ctx context.Context) error {
	closeErr := t.close()
	if t.watchdog.silence() > 0 {
		return &SilenceError{Duration: t.watchdog.silence()}
	}
	return cmp.Or(closeErr, ctx.Err(), engine.Errorf(engine.ErrUnavailable, "the connection has ended"))
}

// SyncPipe is like Sync, but the second store is in another process, which runs Serve. dial
// connects to that process, and the connection's Close method should report why it ended. If create
// is set, the responder creates a missing store.
//
// The first connection is tried only once. After a later temporary error, a continuous sync calls
// o.Reopen and dials again. It ignores the second of the two stores that o.Reopen returns.
func SyncPipe(ctx context.Context, a Store, dial func() (io.ReadWriteCloser, error), create bool, o Options) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	// hangUp closes the current connection. connect replaces it for each new connection.
	hangUp := func() error { return nil }
	defer func() { hangUp() }()

	connect := func(a Store) ([2]end, error) {
		conn, err := dial()
		if err != nil {
			return [2]end{}, err
		}
		closeOnce := sync.OnceValue(conn.Close)
		// Closing the connection is what unblocks a pending read or write when ctx ends.
		unregister := context.AfterFunc(ctx, func() { closeOnce() })
		hangUp = func() error {
			unregister()
			return closeOnce()
		}

		// Wait for the responder's greeting, but only for as long as a login may take.
		guarded := newWatchdog(conn, closeOnce)
		guarded.start(cmp.Or(o.LoginTime, silenceLimit))
		p, banner, err := openPipe(guarded, guarded, maxBanner)
		guarded.stop()
		unanswered, ok := errors.AsType[*NoAnswerError](err)
		if ok && unanswered.Got == "" && guarded.silence() > 0 {
			return [2]end{}, &SilenceError{Duration: guarded.silence()}
		}
		if errors.Is(err, ErrOtherProtocol) {
			// Leave out the error of hangUp, which could make the refusal count as an outage.
			return [2]end{}, err
		}
		if err != nil {
			return [2]end{}, errors.Join(hangUp(), err)
		}
		if banner != "" {
			o.notice(fmt.Sprintf("ignored %.60q from the other side: a login script there, such as .bashrc, prints text", banner))
		}

		dryRun := o.DryRun != nil
		here := readOnlyIf(dryRun, &storeEnd{Store: a, lifetime: ctx, canStandIn: o.CanStandIn})
		there := &remoteEnd{
			transport: &pipeTransport{pipe: p, watchdog: guarded, close: closeOnce},
			hello:     hello{create: create && !dryRun, dryRun: dryRun},
		}

		// If the store disappears later, a new connection must not create it again.
		create = false
		return [2]end{here, there}, nil
	}

	ends, err := connect(a)
	if err != nil {
		return err
	}
	return syncEnds(ctx, ends, o, func() ([2]end, error) {
		hangUp()
		reopened, _, err := o.Reopen()
		if err != nil {
			return [2]end{}, err
		}
		return connect(reopened)
	})
}
