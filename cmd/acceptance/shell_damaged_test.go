package acceptance

import (
	"os"
	"path/filepath"
	"testing"

	"kvsh/cmd/internal/exit"
)

// In a shell that made itself read-only since the database is damaged, a write
// says why, and what leads out of it.
func TestWriteInADamagedShell(t *testing.T) {
	s, out, errs := promptSession(t)
	db := filepath.Join(t.TempDir(), "t.kv")
	if code, _, errs := invoke(t, "set a 1\nset b 2", "-d", db); code != exit.Yes {
		t.Fatalf("exit code %d: %s", code, errs)
	}
	file := filepath.Join(db, "log", "00000000000000000001")
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	b[40] ^= 1
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
	prompted(t, s, out, errs, ".open "+db)
	_, remarks := prompted(t, s, out, errs, "set c 3")
	if want := "kvsh: set \"c\": read-only, since the database is damaged\nhint: see what a repair would do:\n      repair\n"; remarks != want {
		t.Errorf("a write says %q, want %q", remarks, want)
	}
	s.DB.IsDamaged = false
	if _, remarks = prompted(t, s, out, errs, "set c 3"); remarks != "kvsh: set \"c\": read-only\n" {
		t.Errorf("in a shell that is read-only by choice a write says %q", remarks)
	}
}
