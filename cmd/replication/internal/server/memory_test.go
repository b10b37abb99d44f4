package server

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"kvsh/engine"
)

// setMaxMemory changes the budget for the rest of the test. Call it before the server starts.
func setMaxMemory(t *testing.T, size int) {
	before := maxMemory
	t.Cleanup(func() { maxMemory = before }) // It runs after the cleanup that stops the server.
	maxMemory = size
}

// TestIdleClients: the connections of a pool do not use up the budget with buffers that they once
// needed.
func TestIdleClients(t *testing.T) {
	setMaxMemory(t, 8<<20)
	socket := start(t, &Server{Store: memory(t)})
	var pool []*client
	for range 60 {
		c := connect(t, socket)
		c.say("ECHO", strings.Repeat("x", 200_000))
		pool = append(pool, c)
	}
	for _, c := range pool {
		c.say("PING")
	}
}

// TestEvictionWarnsOnce: the server says why it disconnects clients that take too much memory.
func TestEvictionWarnsOnce(t *testing.T) {
	setMaxMemory(t, 1<<20)
	var warnings []string
	s := &Server{Warn: func(text string) { warnings = append(warnings, text) }}
	for range 2 {
		c := startSession(t, s, "unix")
		_, _ = c.Write(encode("ECHO", strings.Repeat("x", 2<<20)))
		_, _ = io.Copy(io.Discard, c)
		<-c.ended
	}
	if len(warnings) != 1 || !strings.Contains(warnings[0], "1 MiB") {
		t.Errorf("the warnings are %q, want one that names the budget", warnings)
	}
}

// TestLargeAnswersTakeTurns: if many clients read, a client waits for its turn before it builds a
// large answer, even from small parts. The answer is counted before the turn ends.
func TestLargeAnswersTakeTurns(t *testing.T) {
	const parts, partSize = 1100, 1000
	store := memory(t)
	err := store.Update(t.Context(), func(tx engine.Tx) error {
		for i := range parts {
			if err := tx.Set(fmt.Sprintf("%0*d", partSize, i), nil); err != nil {
				return err
			}
		}
		return tx.Set("k", make([]byte, partSize))
	})
	if err != nil {
		t.Fatal(err)
	}
	mget := "MGET" + strings.Repeat(" k", parts) + "\r\n"
	for name, commands := range map[string]string{
		"MGET":                   mget,
		"KEYS":                   "KEYS *\r\n",
		"SCAN":                   fmt.Sprintf("SCAN 0 COUNT %d\r\n", parts),
		"beside a refused write": mget + "SET a 1\r\n",
	} {
		s := &Server{Store: store, ReadOnly: true, largeAnswerSlots: make(chan struct{})}
		s.readers.Store(int64(largeAnswerSlotCount()))
		c := startSession(t, s, "unix")
		c.sendAll([]byte(commands))
		answered := make(chan struct{})
		go func() {
			defer close(answered)
			_, _ = c.in.Peek(1)
		}()
		select {
		case <-answered:
			t.Errorf("%s has not waited for its turn", name)
		case <-s.largeAnswerSlots: // The channel has no buffer, so the test sees both ends of the turn.
			s.largeAnswerSlots <- struct{}{}
			if got := s.memoryInUse(); got < parts*partSize {
				t.Errorf("after the turn of %s, %d bytes are counted, want its answer", name, got)
			}
		}
	}
}
