package redis

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"
)

// A server may be silent for a minute only while it copies large values.
func TestTimeForOldValues(t *testing.T) {
	for size, wantAnswer := range map[storedBytes]bool{0: false, 400 << 20: true} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			defer near.Close()
			go func() { // Like Redis, this runs all commands that have arrived before it answers any.
				buf := make([]byte, 1000)
				for {
					n, err := far.Read(buf)
					if err != nil {
						return
					}
					commands := string(buf[:n])
					if strings.Contains(commands, "EVAL") {
						store.Pause(t.Context(), time.Minute)
					}
					_, _ = io.WriteString(far, strings.Repeat("+OK\r\n", strings.Count(commands, "*")))
				}
			}()
			ping := greeting{[]any{"PING"}, func(_ any, err error) error { return err }}
			cn := &conn{Conn: near, limit: answerTime, greeted: time.Now(), greetings: []greeting{ping}}
			cn.r, cn.w = bufio.NewReader(cn), bufio.NewWriter(cn)

			if _, err := cn.call([]any{"EVAL", size}); (err == nil) != wantAnswer {
				t.Errorf("call() with %d stored bytes = %v, want an answer: %v", size, err, wantAnswer)
			}
			if cn.limit != answerTime {
				t.Errorf("the next command has a time limit of %s, want %s", cn.limit, answerTime)
			}
		})
	}
}

// The script replaces large values only after the client has allowed time for them.
func TestLargeOldValues(t *testing.T) {
	t.Parallel()
	const keys, size = 20, 1 << 20
	server := redistest.Start(t, "--appendfsync", "no")
	b := openBackend(t, server.Addr())
	db := store.New(b, store.Options{})
	for _, deletes := range []bool{false, true} {
		c := &store.Transaction{Contest: new(store.Contest), ID: fmt.Sprint(deletes), Now: time.Now()}
		for i := range keys {
			storetest.Set(t, db, fmt.Sprint(i), strings.Repeat("x", size))
			c.Writes = append(c.Writes, engine.Entry{Key: fmt.Sprint("\x00", i), Deleted: deletes})
		}
		head, err := b.Head(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		c.Since, c.SinceStamp = head.Newest, head.Stamp

		if v, err := b.sendCommit(t.Context(), c, 0); err != nil || v.status != statusSlow || v.oldBytes/size != keys {
			t.Errorf("sendCommit() = %+v, %v, want a request for time for %d MiB", v, err, keys)
		}
		if a, err := b.Commit(t.Context(), c); err != nil || !a.Committed || a.Rev != head.Newest+1 {
			t.Errorf("Commit() = %+v, %v, want revision %d", a, err, head.Newest+1)
		}
	}

	server.Ask("acl", "setuser", "default", "-hstrlen")
	err := db.Update(t.Context(), func(tx engine.Tx) error {
		return errors.Join(tx.Set("a", nil), tx.Set("b", nil), tx.Set("c", nil))
	})
	if err != nil {
		t.Errorf("without HSTRLEN, Update() = %v", err)
	}
}

// The script refuses more than 1 GiB of old values without having read them.
func TestTooManyOldBytes(t *testing.T) {
	t.Parallel()
	b := openBackend(t, redistest.Start(t, "--appendfsync", "no").Addr())
	storetest.Set(t, store.New(b, store.Options{}), "k", strings.Repeat("x", 1<<20))
	c := &store.Transaction{Contest: new(store.Contest), ID: "delete"}
	for range 1024 { // Repeating one key saves the test a gigabyte.
		c.Writes = append(c.Writes, engine.Entry{Key: "\x00k", Deleted: true})
	}
	if _, err := b.sendCommit(t.Context(), c, 0); !errors.Is(err, engine.ErrServerTxTooLarge) {
		t.Errorf("sendCommit() = %v, want %v", err, engine.ErrServerTxTooLarge)
	}
}
