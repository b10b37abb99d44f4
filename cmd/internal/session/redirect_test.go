package session

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"kvsh/cmd/internal/process/terminal"
	"kvsh/engine/disk/table"
)

// The command may be reading the snapshot, or may fail to write a complete new one.
func TestRedirectReplacesSnapshotOnlyAfterSuccess(t *testing.T) {
	const old = table.Magic + "old"
	for result, want := range map[error]string{nil: "new", context.Canceled: old} {
		name := filepath.Join(t.TempDir(), "a.kvs")
		if err := os.WriteFile(name, []byte(old), 0o600); err != nil {
			t.Fatal(err)
		}
		s := NewSession(terminal.Streams{LookupEnv: func(string) (string, bool) { return "", false }})

		err := s.runToFile(t.Context(), name, false, func() error {
			_, err := s.Data.WriteString("new")
			if err := errors.Join(err, s.Data.Flush()); err != nil {
				t.Fatal(err)
			}
			if got, _ := os.ReadFile(name); string(got) != old {
				t.Errorf("during the command, the file has %q, want %q", got, old)
			}
			return result
		})
		if got, _ := os.ReadFile(name); err != result || string(got) != want {
			t.Errorf("runToFile() = %v and leaves %q, want %v and %q", err, got, result, want)
		}
	}
}
