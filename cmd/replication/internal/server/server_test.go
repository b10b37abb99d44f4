package server

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"kvsh/scripts/testenv"
)

// start serves a store until the test ends, and returns the name of the socket.
func start(t testing.TB, s *Server) string {
	t.Helper()
	socket := filepath.Join(testenv.SocketDir(t), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- s.Serve(ctx, l) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return socket
}

// A client sends commands to a server and reads the answers as they are.
type client struct {
	t testing.TB
	net.Conn
	in *bufio.Reader
}

func connect(t testing.TB, socket string) *client {
	t.Helper()
	c, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &client{t, c, bufio.NewReader(c)}
}

// do sends commands at once, and returns the answers.
func (c *client) do(commands ...[]string) []string {
	c.t.Helper()
	if err := c.SetDeadline(time.Now().Add(time.Hour)); err != nil {
		c.t.Fatal(err)
	}
	var sent []byte
	for _, words := range commands {
		sent = append(sent, encode(words...)...)
	}
	go func() { _, _ = c.Write(sent) }()
	answers := make([]string, len(commands))
	for i := range answers {
		answer, err := c.answer(nil)
		if err != nil {
			c.t.Fatalf("%q answers %q, %v", commands[i], answer, err)
		}
		answers[i] = string(answer)
	}
	return answers
}

// answer appends the next answer to b.
func (c *client) answer(b []byte) ([]byte, error) {
	line, err := c.in.ReadBytes('\n')
	b = append(b, line...)
	if err != nil {
		return b, err
	}
	n, _ := strconv.Atoi(string(bytes.TrimSpace(line[1:])))
	switch line[0] {
	case '%':
		n *= 2
	case '*':
	case '$':
		if n >= 0 {
			text := make([]byte, n+2)
			_, err = io.ReadFull(c.in, text)
			b = append(b, text...)
		}
		return b, err
	default:
		return b, nil
	}
	for ; n > 0 && err == nil; n-- {
		b, err = c.answer(b)
	}
	return b, err
}

// say sends one command.
func (c *client) say(words ...string) string {
	c.t.Helper()
	return c.do(words)[0]
}

func encode(words ...string) []byte {
	b := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, w := range words {
		b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(w), w)
	}
	return b
}

// startRedis starts a Redis server, and returns the name of its socket.
func startRedis(t testing.TB) string {
	t.Helper()
	testenv.Need(t, "redis-server")
	dir := testenv.SocketDir(t)
	socket := filepath.Join(dir, "s")
	cmd := exec.Command("redis-server", "--port", "0", "--unixsocket", socket, "--dir", dir, "--save", "")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	for begin := time.Now(); time.Since(begin) < 10*time.Minute; time.Sleep(5 * time.Millisecond) {
		if c, err := net.Dial("unix", socket); err == nil {
			c.Close()
			return socket
		}
	}
	t.Fatal("redis-server does not start")
	return ""
}
