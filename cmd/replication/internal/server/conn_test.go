package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

func memory(t testing.TB) engine.Store {
	db := local.Memory(local.Options{Wait: time.Minute})
	t.Cleanup(func() { db.Close() })
	return db
}

// FuzzInput: whatever a client sends, in whatever pieces, the server answers the same, and closes the connection after the
// end of the input.
func FuzzInput(f *testing.F) {
	f.Add([]byte("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n*2\r\n$3\r\nGET\r\n$1\r\na\r\n"), uint16(5))
	f.Add([]byte("*1\r\n$9223372036854775807\r\n"), uint16(1))
	f.Add([]byte("*-1\r\n\r\nSET a \"x\\x00\"\nGET a\r\nMULTI\nGET a\nEXEC\n*1\r\n+OK\r\n"), uint16(9))
	f.Add([]byte("GETRANGE a 9223372036854775807 9223372036854775807\nSCAN 5 COUNT 9\nSCAN 0 MATCH [\nKEYS \\\n"), uint16(3))
	f.Add([]byte("HELLO 3 AUTH default x SETNAME y\nCOPY a b DB\nOBJECT x y\nCONFIG GET *\nINCRBYFLOAT a 1e-99999999\nRESET\nQUIT\nPING\n"), uint16(3))
	f.Fuzz(func(t *testing.T, input []byte, size uint16) {
		var answers []string
		for _, piece := range []int{len(input), int(size)%16 + 1} {
			s := &Server{Store: memory(t), clients: map[*conn]struct{}{}}
			ctx, cancel := context.WithCancel(t.Context())
			ours, theirs := net.Pipe()
			c := s.connect(ctx, theirs)
			go func() { c.serve(); theirs.Close() }()
			go func() {
				for rest := input; len(rest) > 0; {
					n := min(piece, len(rest))
					if _, err := ours.Write(rest[:n]); err != nil {
						return
					}
					rest = rest[n:]
				}
				cancel()
				c.stop()
			}()
			got, err := io.ReadAll(ours)
			if err != nil {
				t.Fatal(err)
			}
			answers = append(answers, string(got))
		}
		if !strings.Contains(strings.ToUpper(string(input)), "TIME") && answers[0] != answers[1] {
			t.Errorf("%q answers %q at once, and %q in pieces", input, answers[0], answers[1])
		}
	})
}

// A brokenStore fails at the commit of transactions that write.
type brokenStore struct {
	engine.Store
	err error
}

func (s *brokenStore) Update(ctx context.Context, fn func(engine.Tx) error) error {
	return s.Store.Update(ctx, func(tx engine.Tx) error { return errors.Join(fn(tx), s.err) })
}

// TestNoFalseAnswers: if a commit fails, each command that needed the store answers so, and the others answer as always.
func TestNoFalseAnswers(t *testing.T) {
	s := &brokenStore{Store: memory(t)}
	c := connect(t, start(t, &Server{Store: s}))
	c.say("SET", "a", "1")
	s.err = errors.New("no space left on device")
	full := "-ERR no space left on device\r\n"
	got := c.do([]string{"SET", "a", "2"}, []string{"SELECT", "1"}, []string{"GET", "a"}, []string{"PING"}, []string{"SELECT", "0"}, []string{"MULTI"}, []string{"SET", "a", "3"}, []string{"EXEC"})
	want := []string{full, "+OK\r\n", full, "+PONG\r\n", "+OK\r\n", "+OK\r\n", "+QUEUED\r\n", "*1\r\n" + full}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("a full disk answers %q, want %q", got, want)
	}
	if got := c.say("GET", "a"); got != "$1\r\n1\r\n" {
		t.Errorf("GET a = %q, want 1", got)
	}
	s.err = engine.ErrReplica
	got = c.do([]string{"GET", "a"}, []string{"SET", "a", "2"}, []string{"GET", "a"})
	if want := "[$1\r\n1\r\n -READONLY read-only: this database is a copy\r\n $1\r\n1\r\n]"; fmt.Sprint(got) != want {
		t.Errorf("a copy answers %q, want %q", got, want)
	}
	s.err = nil
	if got := c.say("INCR", "a"); got != ":2\r\n" {
		t.Errorf("INCR a = %q, want 2", got)
	}
}

// TestOneBadCommand: a command that the store refuses does not harm those that came with it.
func TestOneBadCommand(t *testing.T) {
	c := connect(t, start(t, &Server{Store: memory(t)}))
	long := strings.Repeat("k", engine.MaxKeySize+1)
	got := c.do([]string{"SET", "a", "1"}, []string{"MSET", "b", "1", long, "2"}, []string{"INCR", "a"}, []string{"GET", "b"}, []string{"SET", "", "1"}, []string{"INCR", "a"})
	want := "+OK -ERR :2 $-1 -ERR :3"
	for i := range got {
		got[i], _, _ = strings.Cut(strings.Fields(got[i])[0], " ")
	}
	if s := strings.Join(got, " "); s != want {
		t.Errorf("answers %s, want %s", s, want)
	}
}

// TestTogether: commands that arrive together are one transaction.
func TestTogether(t *testing.T) {
	db := memory(t)
	c := connect(t, start(t, &Server{Store: db}))
	var commands [][]string
	for i := range 100 {
		commands = append(commands, []string{"SET", fmt.Sprint("k", i), "v"}, []string{"SELECT", "1"}, []string{"INCR", "n"}, []string{"SELECT", "0"})
	}
	c.do(commands...)
	err := db.View(t.Context(), func(tx engine.Tx) error {
		n, err := tx.In("db1").Get("n")
		if tx.Rev() != 1 || string(n.Value) != "100" {
			t.Errorf("revision %d and n = %s, want 1 and 100", tx.Rev(), n.Value)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestPassword: without the password, a client cannot use the store, and takes little memory. Web pages cannot even try.
func TestPassword(t *testing.T) {
	testenv.Widen(t, &loginTime)
	if got := connect(t, start(t, &Server{Password: "secret"})).say("SET", "a", "1"); got != "-NOAUTH Authentication required.\r\n" {
		t.Errorf("SET without the password = %q", got) // and there is no store that it could use
	}
	socket := start(t, &Server{Store: memory(t), Password: "secret"})
	for input, want := range map[string]string{
		"GET a\r\n":                          "-NOAUTH Authentication required.\r\n",
		"AUTH wrong\r\n":                     "-WRONGPASS invalid username-password pair or user is disabled.\r\n",
		"AUTH default secret\r\nSET a 1\r\n": "+OK\r\n+OK\r\n",
		"AUTH secret\r\nRESET\r\nGET a\r\n":  "+OK\r\n+RESET\r\n-NOAUTH Authentication required.\r\n",
		"AUTH secret\nSET a 1\nRESET\nWATCH a\nAUTH secret\nSET b 1\n": "+OK\r\n+OK\r\n+RESET\r\n-NOAUTH Authentication required.\r\n+OK\r\n+OK\r\n",
		"*11\r\n":                                  "-ERR Protocol error: invalid multibulk length\r\n",
		"*1\r\n$16385\r\n":                         "-ERR Protocol error: invalid bulk length\r\n",
		"POST / HTTP/1.1\r\n\r\nAUTH secret\r\n":   "",
		"AUTH secret\r\n*2\r\n$3\r\nGET\r\n$20000": "+OK\r\n",
	} {
		c := connect(t, socket)
		if _, err := c.Write([]byte(input)); err != nil {
			t.Fatal(err)
		}
		if err := c.Conn.(*net.UnixConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(c); (err != nil && want != "") || string(got) != want {
			t.Errorf("%q answers %q, %v, want %q", input, got, err, want)
		}
	}
}

// TestPanic: a bug that one client meets is reported, and does not end the server for the others.
func TestPanic(t *testing.T) {
	reports, reporter := io.Pipe()
	socket := start(t, &Server{Err: reporter}) // without a store, GET panics
	other := connect(t, socket)
	other.say("PING")
	c := connect(t, socket)
	if _, err := c.Write(encode("GET", "a")); err != nil {
		t.Fatal(err)
	}
	if report, err := bufio.NewReader(reports).ReadString('\n'); !strings.Contains(report, "nil pointer") {
		t.Errorf("the report is %q, %v, want the panic", report, err)
	}
	reports.Close()
	if got, err := io.ReadAll(c); err != nil || len(got) > 0 {
		t.Errorf("after a panic, the client gets %q, %v, want the end of the connection", got, err)
	}
	if got := other.say("PING"); got != "+PONG\r\n" {
		t.Errorf("PING of another client = %q, want PONG", got)
	}
}

// TestWatchRestored: EXEC notices that a restore has changed a watched key, even if its revision is the same.
func TestWatchRestored(t *testing.T) {
	clock := time.Now()
	restored := func(value string) engine.Store {
		clock = clock.Add(time.Second)
		now := clock
		db := local.Memory(local.Options{Now: func() time.Time { return now }})
		t.Cleanup(func() { db.Close() })
		err := db.Update(t.Context(), func(tx engine.Tx) error { return tx.Set("a", []byte(value)) })
		if err != nil {
			t.Fatal(err)
		}
		return db
	}
	s := &Server{Store: restored("1"), Reopen: func() (engine.Store, error) { return restored("2"), nil }}
	c := connect(t, start(t, s))
	c.say("WATCH", "a")
	s.store().Close()
	got := c.do([]string{"MULTI"}, []string{"SET", "a", "3"}, []string{"EXEC"})
	if got[2] != "*-1\r\n" {
		t.Errorf("EXEC after a restore = %q, want none", got[2])
	}
}

// TestScan: SCAN returns every key that exists all the time, whatever others scan, set and delete meanwhile.
func TestScan(t *testing.T) {
	socket := start(t, &Server{Store: memory(t)})
	c, other := connect(t, socket), connect(t, socket)
	for i := range 100 {
		c.say("SET", fmt.Sprintf("stays:%d", i), "")
	}
	search.Rounds(t, 200, func(t *testing.T, r *rand.Rand) {
		seen := ""
		for cursor := "0"; ; {
			answer := c.say("SCAN", cursor, "COUNT", fmt.Sprint(1+r.IntN(30)), "MATCH", "stays:*")
			seen += answer
			if cursor = strings.Split(answer, "\r\n")[2]; cursor == "0" {
				break
			}
			other.say([]string{"DEL", "SET"}[r.IntN(2)], fmt.Sprintf("stays:%d+", r.IntN(100)), "")
			other.say("SCAN", "0")
		}
		for i := range 100 {
			if !strings.Contains(seen, fmt.Sprintf("\r\nstays:%d\r\n", i)) {
				t.Errorf("SCAN did not return stays:%d", i)
			}
		}
	})
}

// TestScanAgain: a client can repeat the last page of SCAN, also with another COUNT, and continue with either answer.
func TestScanAgain(t *testing.T) {
	c := connect(t, start(t, &Server{Store: memory(t)}))
	for i := range 9 {
		c.say("SET", fmt.Sprint(i), "")
	}
	scan := func(cursor, count, first string) string {
		t.Helper()
		// The store refuses the empty key, so SCAN runs again.
		answer := strings.Split(c.do([]string{"SCAN", cursor, "COUNT", count}, []string{"SET", "", "v"})[0], "\r\n")
		if len(answer) < 6 || answer[5] != first {
			t.Fatalf("SCAN %s COUNT %s = %q, want keys from %s", cursor, count, answer, first)
		}
		return answer[2]
	}
	second := scan("0", "2", "0")
	third := scan(second, "2", "2")
	scan(second, "2", "2")
	fifth := scan(second, "3", "2")
	scan(third, "2", "4")
	scan(fifth, "2", "5")
}

// TestQueueMemory: the commands after MULTI take no more memory than the limit of a transaction.
func TestQueueMemory(t *testing.T) {
	c := &conn{}
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	before := heap()
	r := newRequest([][]byte{[]byte("PING")})
	for c.remembered < engine.MaxTxSize-1000 {
		if err := c.enqueue(&r); err != nil {
			t.Fatal(err)
		}
		c.out.Buf = c.out.Buf[:0]
	}
	if used := heap() - before; used > engine.MaxTxSize {
		t.Errorf("%d commands take %d MB, want at most %d", len(c.queue), used>>20, engine.MaxTxSize>>20)
	}
	runtime.KeepAlive(c)
}

// TestFlushMany: FLUSHALL deletes all keys, or none if there are too many, and then says which command does it.
func TestFlushMany(t *testing.T) {
	testenv.Slow(t)
	db := memory(t)
	err := db.Update(t.Context(), func(tx engine.Tx) (err error) {
		for i := range maxFlush {
			err = errors.Join(err, tx.In("db1").Set(fmt.Sprint(i), nil))
		}
		return errors.Join(err, tx.Set("one more", nil))
	})
	if err != nil {
		t.Fatal(err)
	}
	delAll := func(family string) string { return "kvsh -d /a.kv del --all --cf " + family }
	c := connect(t, start(t, &Server{Store: db, DelAllCommand: delAll}))
	got := c.do([]string{"FLUSHALL"}, []string{"DBSIZE"}, []string{"DEL", "one more"}, []string{"FLUSHALL"}, []string{"SELECT", "1"}, []string{"DBSIZE"})
	want := "[-ERR FLUSHALL deletes at most 100000 keys: on the server, run kvsh -d /a.kv del --all --cf db1\r\n :1\r\n :1\r\n +OK\r\n +OK\r\n :0\r\n]"
	if fmt.Sprint(got) != want {
		t.Errorf("answers %q, want %q", got, want)
	}
}

// TestStop: when the server ends, a command that has arrived is answered, and idle clients do not hold it up.
func TestStop(t *testing.T) {
	testenv.Widen(t, &endTime)
	s := &slowStore{memory(t), make(chan struct{}), make(chan struct{})}
	ctx, stop := context.WithCancel(t.Context())
	l, err := net.Listen("unix", testenv.SocketDir(t)+"/s")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- (&Server{Store: s}).Serve(ctx, l) }()
	connect(t, l.Addr().String()).say("PING")
	c := connect(t, l.Addr().String())
	answer := make(chan string)
	go func() { answer <- c.say("SET", "a", "1") }()
	<-s.begun
	stop()
	select {
	case err := <-ended:
		t.Errorf("the server ended within a commit: %v", err)
	case <-time.After(10 * time.Millisecond):
	}
	close(s.goOn)
	if got := <-answer; got != "+OK\r\n" {
		t.Errorf("SET = %q, want OK", got)
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// A slowStore waits at the beginning of a transaction that writes.
type slowStore struct {
	engine.Store
	begun, goOn chan struct{}
}

func (s *slowStore) Update(ctx context.Context, fn func(engine.Tx) error) error {
	close(s.begun)
	<-s.goOn
	return s.Store.Update(ctx, fn)
}
