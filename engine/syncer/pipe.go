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

// A pipeError is an error that has come through a pipe.
type pipeError struct {
	text  string
	class error
}

func (e *pipeError) Error() string { return e.text }
func (e *pipeError) Unwrap() error { return e.class }

// NoAnswerError means that what is behind a pipe is not "kvsh DB sync --stdio".
type NoAnswerError struct{ Got string }

func (e *NoAnswerError) Error() string {
	if e.Got == "" {
		return "the other side ended without an answer"
	}
	return fmt.Sprintf("the other side wrote %q, which is no answer of sync --stdio", e.Got)
}

// A pipe is one side of a connection. It reads and writes frames.
type pipe struct {
	in      *bufio.Reader
	out     io.Writer
	writing sync.Mutex // held while a frame is written to out
}

// maxBanner is how many bytes a login script may print before the other side greets.
const maxBanner = 64 << 10

// openPipe greets the other side. It skips up to maxSkipped bytes before the answer, and returns them.
func openPipe(in io.Reader, out io.Writer, maxSkipped int) (p *pipe, skipped string, err error) {
	_, writeErr := io.WriteString(out, magic) // even if this fails, the output may say why
	p = &pipe{in: bufio.NewReaderSize(in, 1<<16), out: out}
	var got []byte
	for !bytes.HasSuffix(got, []byte(magic)) {
		c, err := p.in.ReadByte()
		if err == nil {
			got = append(got, c)
		}
		if err != nil || len(got) >= maxSkipped+len(magic) && !bytes.HasSuffix(got, []byte(magic)) {
			return nil, "", &NoAnswerError{string(got[:min(len(got), 100)])}
		}
	}
	if writeErr != nil {
		return nil, "", &NoAnswerError{}
	}
	return p, string(got[:len(got)-len(magic)]), nil
}

// A pipeEnd is the end for a store behind a pipe.
type pipeEnd struct {
	*pipe
	watchdog *watchdog
	close    func() error
	create   bool // ask the other side to create the store
	dryRun   bool
	extended bool // the other side has accepted the extensions
}

var errOldServer = fmt.Errorf("a dry run needs a newer kvsh on the other side: %w", engine.ErrUnsupported)

func (p *pipeEnd) call(ctx context.Context, o op, in []item) ([]item, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if o == opSynced && !p.extended {
		return nil, nil
	}
	if o == opID {
		in = []item{{gone: p.create, value: []byte{offerExtensions | flagIf(p.dryRun, offerDryRun)}}}
		p.create = false
	}
	if p.extended || o == opWait || o == opID {
		p.watchdog.start(silenceLimit)
	} else {
		p.watchdog.start(oldServerLimit)
	}
	defer p.watchdog.stop()
	if err := p.write(appendItems([]byte{byte(o)}, in, p.extended)); err != nil {
		return nil, p.ended(ctx)
	}
	if o == opWait {
		defer context.AfterFunc(ctx, func() { _ = p.write(appendItems([]byte{byte(opStop)}, nil, false)) })()
	}
	b, err := p.read()
	for err == nil && len(b) == 0 { // a heartbeat
		b, err = p.read()
	}
	if err != nil {
		return nil, p.ended(ctx)
	}
	d := decoder{b: b}
	class, text, out := d.byte(), d.bytes(), d.items()
	switch {
	case d.bad || int(class) > len(pipeErrors), class == 0 && !isAnswer(o, len(in), len(out)):
		return nil, &NoAnswerError{string(b[:min(len(b), 100)])}
	case class > 0:
		return nil, &OtherError{&pipeError{string(text), pipeErrors[class-1]}}
	}
	if o == opID {
		p.extended = offerIn(out)&offerExtensions != 0
		if p.dryRun && offerIn(out)&offerDryRun == 0 {
			return nil, errOldServer
		}
	}
	return out, nil
}

// isAnswer reports whether a call with so many items can have an answer with so many.
func isAnswer(o op, in, out int) bool {
	switch o {
	case opList, opWait, opSynced:
		return true
	case opRead:
		return out > 0 && out <= in
	case opSums:
		return out > 0 && (in == 0 || in == out)
	}
	return out > 0
}

// ended returns why the connection has ended.
func (p *pipeEnd) ended(ctx context.Context) error {
	closeErr := p.close()
	if p.watchdog.silence() > 0 {
		return &SilenceError{Duration: p.watchdog.silence()}
	}
	return cmp.Or(closeErr, ctx.Err(), fmt.Errorf("the connection has ended: %w", engine.ErrUnavailable))
}

// A SilenceError says that a connection was given up because nothing arrived for too long.
type SilenceError struct{ Duration time.Duration }

func (e *SilenceError) Error() string {
	return fmt.Sprintf("the connection was silent for %s, and has been closed", e.Duration)
}

func (e *SilenceError) Unwrap() error { return engine.ErrUnavailable }

// sendHeartbeats writes empty frames until ctx ends.
func (p *pipe) sendHeartbeats(ctx context.Context, every time.Duration) {
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if p.write(nil) != nil {
			return
		}
	}
}

// Serve answers a sync on another machine until that ends. open opens the store, and may create it if the other side wants that.
func Serve(ctx context.Context, open func(create bool) (Store, error), in io.Reader, out io.Writer) error {
	return serve(ctx, open, false, in, out)
}

// ServeOrCreate is like Serve, but asks open to create the store even if the other side does not, except in a dry run.
func ServeOrCreate(ctx context.Context, open func(create bool) (Store, error), in io.Reader, out io.Writer) error {
	return serve(ctx, open, true, in, out)
}

func serve(ctx context.Context, open func(create bool) (Store, error), create bool, in io.Reader, out io.Writer) error {
	p, _, err := openPipe(in, out, 0)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	calls := make(chan []byte)
	go func() {
		defer close(calls)
		for {
			b, err := p.read()
			if err != nil {
				return
			}
			select {
			case calls <- b:
			case <-ctx.Done():
				return
			}
		}
	}()
	var s *storeEnd
	var offer byte
	for b, more := <-calls; more; {
		d := decoder{b: b}
		o, items := op(d.byte()), d.items()
		if d.bad || s == nil && (o != opID || len(items) != 1) {
			return errors.New("the input is no call of sync")
		}
		var answer []item
		err, b = nil, nil
		if s == nil {
			offer = offerIn(items)
			if offer&offerExtensions != 0 {
				go p.sendHeartbeats(ctx, heartbeatEvery)
			}
			var store Store
			store, err = open(items[0].gone || create && offer&offerDryRun == 0)
			if err == nil {
				s = &storeEnd{Store: store, live: ctx, forOldClient: offer&offerExtensions == 0, dryRun: offer&offerDryRun != 0}
			}
		}
		switch {
		case err != nil:
		case o == opWait:
			short, end := context.WithTimeout(ctx, longWait)
			done := make(chan error, 1)
			go func() { _, err := s.call(short, o, items); done <- err }()
			select {
			case b, more = <-calls:
				end()
				<-done
			case err = <-done:
			}
			if end(); errors.Is(err, context.DeadlineExceeded) {
				err = nil
			}
		case o != opStop:
			answer, err = s.call(ctx, o, items)
		}
		if o == opID && err == nil && offer != 0 {
			answer[0].value = []byte{offer}
		}
		if o != opStop {
			if err := p.write(appendAnswer(answer, err, offer&offerExtensions != 0)); err != nil {
				return err
			}
		}
		if s == nil {
			return nil // the other side says why
		}
		if b == nil && more {
			b, more = <-calls
		}
	}
	return ctx.Err()
}

func (p *pipe) write(b []byte) error {
	p.writing.Lock()
	defer p.writing.Unlock()
	// One call, because each one may become a packet.
	_, err := p.out.Write(append(binary.AppendUvarint(make([]byte, 0, len(b)+binary.MaxVarintLen64), uint64(len(b))), b...))
	return err
}

// read reads a frame. Its length may be wrong, so read does not allocate much more memory than has arrived.
func (p *pipe) read() ([]byte, error) {
	n, err := binary.ReadUvarint(p.in)
	if err != nil {
		return nil, err
	}
	if n > uint64(maxFrame) {
		return nil, &NoAnswerError{"a frame that is too long"}
	}
	var b bytes.Buffer
	if _, err := io.CopyN(&b, p.in, int64(n)); err != nil {
		return nil, io.ErrUnexpectedEOF
	}
	return b.Bytes(), nil
}

// SyncPipe is Sync with a store on another machine, where Serve answers. dial connects to it, and the error of Close says how the
// connection has ended. If create is set, the other side creates the store. Of o.Reopen only the first store counts.
func SyncPipe(ctx context.Context, a Store, dial func() (io.ReadWriteCloser, error), create bool, o Options) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	hangUp := func() error { return nil }
	defer func() { hangUp() }()
	connect := func(a Store) (_, _ end, err error) {
		conn, err := dial()
		if err != nil {
			return nil, nil, err
		}
		closeOnce := sync.OnceValue(conn.Close)
		keepOpen := context.AfterFunc(ctx, func() { closeOnce() }) // a read or write may be blocked
		hangUp = func() error {
			keepOpen()
			return closeOnce()
		}
		guarded := newWatchdog(conn, closeOnce)
		guarded.start(cmp.Or(o.LoginTime, silenceLimit))
		p, banner, err := openPipe(guarded, guarded, maxBanner)
		guarded.stop()
		var wrong *NoAnswerError
		if errors.As(err, &wrong) && wrong.Got == "" && guarded.silence() > 0 {
			return nil, nil, &SilenceError{Duration: guarded.silence()}
		}
		if err != nil {
			return nil, nil, errors.Join(hangUp(), err)
		}
		if banner != "" {
			o.notice(fmt.Sprintf("ignored %.60q from the other side: a login script there, such as .bashrc, prints text", banner))
		}
		dryRun := o.DryRun != nil
		there := &pipeEnd{pipe: p, watchdog: guarded, close: closeOnce, create: create && !dryRun, dryRun: dryRun}
		create = false
		return &storeEnd{Store: a, live: ctx, dryRun: dryRun}, there, nil
	}
	here, there, err := connect(a)
	if err != nil {
		return err
	}
	return keepSame(ctx, here, there, o, func() (_, _ end, err error) {
		hangUp()
		if a, _, err = o.Reopen(); err != nil {
			return nil, nil, err
		}
		return connect(a)
	})
}
