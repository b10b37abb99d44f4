package exit

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"kvsh/engine"
	"kvsh/engine/local"
)

// The hint depends on which limit was exceeded, and not on words in the message, which can include the user's key.
func TestSizeLimitHints(t *testing.T) {
	db := local.Memory(local.Options{})
	defer db.Close()
	value := make([]byte, engine.MaxValueSize+1)
	largeTx := db.Update(t.Context(), func(tx engine.Tx) error {
		if err := tx.Set("a", value[:engine.MaxValueSize]); err != nil {
			return err
		}
		return tx.Set("b", value[:engine.MaxValueSize])
	})
	for _, c := range []struct {
		err  error
		want string // the start of the hint, up to the first comma
	}{
		{largeTx, "use import"},
		{&Error{Code: BadInput, Err: fmt.Errorf("import: %w", engine.ErrServerTxTooLarge)}, "use smaller transactions"},
		{WithCommandAndKey("set", "transaction:1", engine.CheckValue(value)), ""},
	} {
		hint := HintOf(c.err).Text
		got, _, _ := strings.Cut(hint, ",")
		if got != c.want {
			t.Errorf("HintOf(%v) = %q, want %q", c.err, got, c.want)
		}
	}
	if hint := HintOf(WithCommand("undo", engine.ErrServerTxTooLarge)).Text; strings.Contains(hint, "import") {
		t.Errorf("HintOf(a large undo on a server) = %q, want no advice about import", hint)
	}
}

func TestFullTempDirHint(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	for name, want := range map[string]bool{
		".kvsh-1.tmp":                true,
		"kvsh-repair-1/tables/1.tmp": true,
		"app.kv/tables/1.tmp":        false,
		"../.kvsh-1.tmp":             false,
	} {
		err := &fs.PathError{Op: "write", Path: filepath.Join(dir, name), Err: syscall.ENOSPC}
		hint := HintOf(WithCommand("repair", err)).Text
		if got := strings.Contains(hint, "set TMPDIR"); got != want {
			t.Errorf("HintOf(%v) = %q, names TMPDIR = %t, want %t", err, hint, got, want)
		}
	}
}
