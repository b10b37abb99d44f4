package store

import (
	"context"
	"errors"
	"strconv"
	"testing"

	"kvsh/engine"
)

// An acceptingServer accepts every commit, and records the number of its writes.
type acceptingServer struct {
	scriptedServer
	writes int
}

func (s *acceptingServer) Commit(_ context.Context, t *Transaction) (Answer, error) {
	s.writes = len(t.Writes)
	return Answer{Committed: true, Rev: 6}, nil
}

// A full transaction refuses a further key, and does not commit it either.
func TestRefusedWriteIsNotCommitted(t *testing.T) {
	server := new(acceptingServer)
	tx, err := New(server, Options{}).Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	for i := range maxKeys {
		if err := tx.Set(strconv.Itoa(i), nil); err != nil {
			t.Fatal(err)
		}
	}

	if err := tx.Set("further", nil); !errors.Is(err, engine.ErrTooLarge) {
		t.Errorf("Set of a further key = %v, want ErrTooLarge", err)
	}
	if err := tx.Set("0", []byte("again")); err != nil {
		t.Errorf("Set of a key that the transaction has written = %v, want nil", err)
	}
	if err := tx.Commit(t.Context()); err != nil || server.writes != maxKeys {
		t.Errorf("Commit = %v with %d writes, want %d writes", err, server.writes, maxKeys)
	}
}
