package terminal

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
)

func TestCancelEndsWriteToFullPipe(t *testing.T) {
	if runtime.GOOS == "darwin" {
		t.Skip("named pipes have no deadlines")
	}
	name := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}
	reader, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()

	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		_, _ = reader.Read(make([]byte, 1)) // This waits until the write has begun.
	}()
	term := New(Streams{})
	_, _, err = term.ToFile(ctx, name, false, func([]byte) error { return nil }, func() error {
		_, err := term.Data.Write(make([]byte, 4<<20))
		return err
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("ToFile() = %v, want %v", err, context.Canceled)
	}
}
