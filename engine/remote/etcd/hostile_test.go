package etcd

import (
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// Whatever another program answers, a command ends with an error, and takes no more memory than an answer may have.
func TestHostileAnswers(t *testing.T) {
	defer func(d time.Duration) { store.Patience = d }(store.Patience)
	store.Patience = 200 * time.Millisecond // each call is repeated for so long
	frame := func(m message) string { return string([]byte{0, 0, 0, byte(len(m) >> 8), byte(len(m))}) + string(m) }
	found := func(key string) message { // an answer to a transaction of two reads
		pair := message(nil).message(kindRange, message(nil).message(2, message(nil).bytes(1, key)))
		return message(nil).message(3, pair).message(3, pair)
	}
	for name, answer := range map[string]string{
		"a length of 4 GiB":    "\x00\xff\xff\xff\xff",
		"a length of 512 MiB":  "\x00\x20\x00\x00\x00",
		"nothing found":        frame(nil),
		"keys that are short":  frame(found("")),
		"keys of another kind": frame(found("kvsh/app/")),
		"no protocol buffers":  frame(message(strings.Repeat("\xff", 999))),
	} {
		protocols := new(http.Protocols)
		protocols.SetUnencryptedHTTP2(true)
		server := http.Server{Protocols: protocols, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write([]byte(answer))
		})}
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = server.Serve(l) }()
		b, err := Open("etcd://"+l.Addr().String()+"/app", store.Connection{})
		if err != nil {
			t.Fatal(err)
		}
		for call, f := range map[string]func() error{
			"Head": func() error { _, err := b.Head(t.Context()); return err },
			"Scan": func() error { _, err := b.Scan(t.Context(), store.Scan{Limit: 1}); return err },
			"Log":  func() error { _, err := b.Log(t.Context(), 1, engine.Newest, true); return err },
		} {
			if err := f(); !errors.Is(err, engine.ErrUnavailable) && !errors.Is(err, engine.ErrDamaged) {
				t.Errorf("%s: %s() = %v, want ErrUnavailable", name, call, err)
			}
		}
		b.Close()
		server.Close()
	}
}
