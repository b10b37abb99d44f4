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

func TestIsSSHTarget(t *testing.T) {
	for name, want := range map[string]bool{
		"desk:notes.kv": true, "ada@desk:/srv/a:b.kv": true, "[::1]:notes.kv": true,
		"notes.kv": false, "./a:b.kv": false, ":notes.kv": false, ":memory:": false, "redis://desk/0": false,
	} {
		if got := IsSSHTarget(name); got != want {
			t.Errorf("IsSSHTarget(%q) = %v, want %v", name, got, want)
		}
	}
}
