package acceptance

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/terminal"
)

// Someone who tries a script under set -e must learn why it has ended, even if stdout is discarded.
func TestDelOfNothingExplainsItsStatusOnTerminal(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	invoke(t, "", db, "set", "a", "1")

	var out, errs bytes.Buffer
	status := cmd.Run(t.Context(), []string{db, "del", "-y", "--prefix", "req:"}, terminal.Streams{
		In: strings.NewReader(""), Out: &out, Err: &errs, LookupEnv: variables(nil), ErrTerminal: true,
	})
	if status != exit.No || !strings.Contains(errs.String(), "--ignore-missing") {
		t.Errorf("del = %d and says %q, want %d and --ignore-missing", status, &errs, exit.No)
	}
}
