package peers

import (
	"testing"

	"kvsh/cmd/internal/exit"
)

// A program that ends without having received the database never counts as a success.
func TestSendToAProgramThatExits(t *testing.T) {
	db, _ := newDatabase(t, "a")
	for script, want := range map[string]int{"exit 0": exit.IO, "exit 9": 9} {
		rev, err := newDialer().Send(t.Context(), db, []string{"sh", "-c", script}, false)
		if rev != 0 || exit.Status(err) != want {
			t.Errorf("Send to %q = %d, %v, want exit status %d", script, rev, err, want)
		}
	}
}
