package acceptance

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/exit"
	"kvsh/engine/local"
	"kvsh/scripts/testenv"
)

// Up to 1.8.0, a path with LINK/.. could write the files of a new database over an existing one.
// The commands in UPGRADING.md bring back its keys.
func TestUpgradeStepsRecoverAnEmptiedDatabase(t *testing.T) {
	page, err := os.ReadFile("../../UPGRADING.md")
	if err != nil {
		t.Fatal(err)
	}
	steps := regexp.MustCompile("mkdir c.kv [^`]*").Find(page)

	// Sixteen such writes fill several segments of the log, and are flushed to a table.
	setLargeValues := func(t *testing.T, filler string) {
		for key := range strings.FieldsSeq("a b c d e f g h i j k l m n o p") {
			succeed(t, "db.kv", "set", key, strings.Repeat(key+filler, 50_000))
		}
	}
	setOneKey := func(t *testing.T) { succeed(t, "db.kv", "set", "later", "1") }
	cases := []struct {
		name       string
		shell      string
		writeLater func(*testing.T)
	}{
		{"no later write", "sh", func(*testing.T) {}},
		{"one later write", "sh", setOneKey},
		{"in zsh, where a glob must match", "zsh", setOneKey},
		{"with pipefail", "bash -o pipefail", setOneKey},
		{"every key written again", "sh", func(t *testing.T) { setLargeValues(t, "2") }},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			shell := strings.Fields(c.shell)
			testenv.Need(t, shell[0])
			t.Chdir(t.TempDir())
			setLargeValues(t, "1")
			want := succeed(t, "db.kv", "hash")

			if err := local.Create(t.Context(), "empty.kv", local.Options{}); err != nil {
				t.Fatal(err)
			}
			if said, err := exec.Command("cp", "-R", "empty.kv/.", "db.kv").CombinedOutput(); err != nil {
				t.Fatalf("cp: %v, %s", err, said)
			}
			if got := succeed(t, "db.kv", "count"); got != "0\n" {
				t.Fatalf("count after the accident = %q, want 0", got)
			}
			c.writeLater(t)

			sh := exec.Command(shell[0], append(shell[1:], "-ec", string(steps))...)
			if said, err := sh.CombinedOutput(); sh.ProcessState.ExitCode() != exit.Damaged {
				t.Fatalf("the steps end with %v, want status %d:\n%s", err, exit.Damaged, said)
			}
			if got := succeed(t, "saved.kv", "hash"); got != want {
				t.Errorf("hash of saved.kv = %s, want %s", got, want)
			}
			succeed(t, "saved.kv", "check", "--deep")
		})
	}
}
