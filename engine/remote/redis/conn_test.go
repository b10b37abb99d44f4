package redis

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/engine/remote/store"
)

// An upload on a new connection may take any time while it moves, and fails soon after it stalls.
func TestSlowUpload(t *testing.T) {
	const size, bytesPerSecond = 2_000_000, 20_000
	for _, stalls := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			defer near.Close()
			go func() {
				_, _ = far.Read(make([]byte, 100))
				go io.WriteString(far, "+PONG\r\n")
				for range size / bytesPerSecond {
					if _, err := io.CopyN(io.Discard, far, bytesPerSecond); err != nil || stalls {
						return
					}
					store.Pause(t.Context(), time.Second)
				}
				_, _ = far.Read(make([]byte, 100))
				go io.Copy(io.Discard, far)
				_, _ = io.WriteString(far, "+OK\r\n")
			}()
			ping := greeting{[]any{"PING"}, func(_ any, err error) error { return err }}
			cn := &conn{Conn: near, limit: time.Second, greetings: []greeting{ping}}
			cn.r, cn.w = bufio.NewReader(cn), bufio.NewWriter(cn)

			begin := time.Now()
			_, err := cn.call([]any{"SET", "k", make([]byte, size)})
			took := time.Since(begin)
			if stalls && (!errors.Is(err, os.ErrDeadlineExceeded) || took > answerTime) {
				t.Errorf("call() to a stalled server = %v after %s, want a timeout within %s", err, took, answerTime)
			}
			if !stalls && err != nil {
				t.Errorf("call() on a slow link = %v after %s", err, took)
			}
		})
	}
}

// The kernel does not hide the progress of an upload by accepting megabytes of it.
func TestLittleStaysUnsent(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	cn, err := new(client).dial(t.Context(), l.Addr().String(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer cn.Close()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	if err := server.(*net.TCPConn).SetReadBuffer(64 << 10); err != nil {
		t.Fatal(err)
	}

	cn.limit = 50 * time.Millisecond
	if n, _ := cn.Write(make([]byte, 4<<20)); n > 1<<20 {
		t.Errorf("Write() to a server that reads nothing = %d, want at most 1 MiB", n)
	}
}
