package dbpath

import (
	"fmt"
	"testing"

	"kvsh/cmd/internal/exit"
)

func TestStatusOfNoDatabase(t *testing.T) {
	err := fmt.Errorf("get: %w", NoDatabase("x.kv"))
	if got := exit.Status(err); got != 3 {
		t.Errorf("Status(%v) = %d, want 3", err, got)
	}
}
