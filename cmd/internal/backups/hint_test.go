package backups

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/engine"
)

// The type of an error decides its hint, even if the message of another error begins in the same way.
func TestWithPath(t *testing.T) {
	for _, c := range []struct {
		err           error
		message, hint string // their beginnings
	}{
		{fmt.Errorf("open: %w", &engine.CorruptError{File: "a.kvs"}), "dir/a.kvs: damaged", "another snapshot"},
		{errors.Join(&engine.CorruptError{File: "a.kvs"}), "dir/a.kvs: damaged", "another snapshot"},
		{&engine.CorruptError{File: "b.kvs"}, "b.kvs: damaged", ""},
		{fmt.Errorf("a.kvs: %w", &engine.CorruptError{File: "MANIFEST"}), "dir/a.kvs: MANIFEST: damaged", ""},
		{fmt.Errorf("a.kvs: %w", ErrLocked), "dir/a.kvs: cannot decrypt", "set KVSH_IDENTITY"},
		{fmt.Errorf("reworded: %w", ErrLocked), "reworded", "set KVSH_IDENTITY"},
		{(&exit.Error{Err: ErrLocked}).WithHint("its own"), "cannot decrypt", "its own"},
	} {
		err, hint := WithPath("dir/a.kvs", c.err), ""
		if e, ok := errors.AsType[*exit.Error](err); ok {
			hint = e.Hint.Text
		}
		hasRightHint := strings.HasPrefix(hint, c.hint) && (hint == "") == (c.hint == "")
		if !strings.HasPrefix(err.Error(), c.message) || !hasRightHint {
			t.Errorf("WithPath(%q) = %q with the hint %q, want %q and %q", c.err, err, hint, c.message, c.hint)
		}
	}
}
