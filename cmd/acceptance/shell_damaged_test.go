package acceptance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
)

// In a shell that made itself read-only since the database is damaged, a write
// says why, and what leads out of it.
func TestWriteInADamagedShell(t *testing.T) {
	s, out, errs := promptSession(t)
	db := filepath.Join(t.TempDir(), "t.kv")
	if code, _, errs := invoke(t, "set a 1\nset b 2", "-d", db); code != exit.Yes {
		t.Fatalf("exit code %d: %s", code, errs)
	}
	damageFirstRecord(t, db)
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

// Repair and restore work in a session that is read-only because of damage, and allow writes again
// if they have mended its database.
func TestRecoveryInADamagedShell(t *testing.T) {
	for _, c := range []struct {
		line       string
		recovered  string // the database that has the keys afterwards, if any
		isWritable bool
	}{
		{"restore s.kvs --to b.kv", "b.kv", false},
		{"restore s.kvs --replace", "t.kv", true},
		{"restore s.kvs --replace -d ./t.kv", "t.kv", true},
		{"restore s.kvs --replace -d b.kv", "b.kv", false},
		{"restore s.kvs --replace --dry-run", "", false},
		{"restore s.kvs --replace --readonly", "", false},
		{"repair --from s.kvs --apply --readonly", "", false},
		{"repair --from s.kvs --apply", "t.kv", true},
	} {
		for _, isTyped := range []bool{true, false} {
			t.Chdir(t.TempDir())
			succeed(t, "t.kv", "-c", "set a 1; set b 2; snapshot save s.kvs")
			damageFirstRecord(t, "t.kv")

			var said string
			if isTyped {
				s, out, errs := promptSession(t)
				for _, line := range []string{".open t.kv", c.line, "set c 3"} {
					_, remarks := prompted(t, s, out, errs, line)
					said += remarks
				}
			} else {
				_, _, said = invoke(t, ".open t.kv; "+c.line+"; set c 3", "-k")
			}

			for _, db := range []string{"t.kv", "b.kv"} {
				if code, _, _ := invoke(t, "exists a b", db); (code == exit.Yes) != (db == c.recovered) {
					t.Errorf("after %q, exists in %s = %d, want the keys only in %q:\n%s", c.line, db, code, c.recovered, said)
				}
			}
			code, _, _ := invoke(t, "exists c", "t.kv")
			isRefused := strings.Contains(said, "since the database is damaged")
			if (code == exit.Yes) != c.isWritable || isRefused == c.isWritable {
				t.Errorf("after %q, exists of a new key = %d, want it written: %t:\n%s", c.line, code, c.isWritable, said)
			}
		}
	}
}

func damageFirstRecord(t *testing.T, db string) {
	t.Helper()
	file := filepath.Join(db, "log", "00000000000000000001")
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	b[40] ^= 1
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
}
