package redis

import (
	"bufio"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/scripts/testenv"
)

// answering starts a program that answers every command with the same bytes, again and again. It returns the address.
func answering(t *testing.T, answer string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				if _, err := bufio.NewReader(c).ReadString('\n'); err != nil {
					return
				}
				for err == nil {
					_, err = c.Write([]byte(answer))
				}
			}()
		}
	}()
	return l.Addr().String()
}

// Whatever another program answers, a command ends with an error, and takes no more memory than an answer may have.
func TestHostileAnswers(t *testing.T) {
	testenv.Slow(t)
	t.Cleanup(func(d time.Duration) func() { return func() { store.Patience = d } }(store.Patience))
	store.Patience = 200 * time.Millisecond // each call is repeated for so long
	for name, answer := range map[string]string{
		"nested lists":   strings.Repeat("*1\r\n", 1<<16),
		"endless line":   strings.Repeat("+", 1<<16),
		"endless list":   "*1000000000\r\n" + strings.Repeat(":1\r\n", 1<<16),
		"endless text":   "$1000000000000\r\n" + strings.Repeat("a", 1<<16),
		"numbers":        ":1\r\n",
		"nothing":        "$-1\r\n",
		"lists of lists": "*7\r\n*0\r\n*0\r\n*0\r\n*0\r\n*0\r\n*0\r\n*0\r\n",
		"a web server":   "HTTP/1.1 400 Bad Request\r\n\r\n",
		"empty lines":    "\r\n\n",
	} {
		t.Run(name, func(t *testing.T) { hostile(t, answer) })
	}
}

func hostile(t *testing.T, answer string) {
	t.Parallel()
	b, err := Open("redis://"+answering(t, answer)+"/app", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	for call, f := range map[string]func() error{
		"Head":   func() error { _, err := b.Head(t.Context()); return err },
		"Newest": func() error { _, err := b.Newest(t.Context(), []string{"a", "b"}); return err },
		"Scan":   func() error { _, err := b.Scan(t.Context(), store.Scan{Limit: 1}); return err },
		"Log":    func() error { _, err := b.Log(t.Context(), 1, engine.Newest, true); return err },
		"Commit": func() error {
			_, err := b.Commit(t.Context(), &store.Transaction{ID: "1", Contest: new(store.Contest)})
			return err
		},
	} {
		if err := f(); !errors.Is(err, engine.ErrUnavailable) && !errors.Is(err, engine.ErrUnknownOutcome) {
			t.Errorf("%s() = %v, want ErrUnavailable", call, err)
		}
	}
	b.Close()
}
