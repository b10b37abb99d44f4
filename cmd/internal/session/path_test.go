package session

import (
	"os"
	"testing"

	"kvsh/cmd/internal/process/terminal"
	"kvsh/scripts/testenv"
)

// Root neither runs the rc file in the home directory of another user nor writes there.
func TestHomeOfAnotherUser(t *testing.T) {
	testenv.NeedRoot(t)
	home := t.TempDir()
	s := NewSession(terminal.Streams{LookupEnv: func(name string) (string, bool) {
		value, ok := map[string]string{"HOME": home}[name]
		return value, ok
	}})
	if s.Path() == "" {
		t.Error("no database in the own home directory, want the default one")
	}
	if err := os.Chown(home, 65534, -1); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{s.Path(), s.UserDir("XDG_CONFIG_HOME", ".config")} {
		if path != "" {
			t.Errorf("root uses %q in the home directory of another user", path)
		}
	}
}
