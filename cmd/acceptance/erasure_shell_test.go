package acceptance

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/process/terminal"
)

// A shellUser has a home directory, in which the shell saves its history.
type shellUser struct {
	t    *testing.T
	home string
}

// typeIn types some lines into the shell of a database.
func (u shellUser) typeIn(db string, lines ...string) {
	u.t.Helper()
	term := shellIn(u.t, u.home, db)
	for _, line := range lines {
		term.Finish(line + "\r")
		term.WaitLine(db + "> |")
		if !u.historyHas(line) {
			u.t.Fatalf("the shell has not saved %q", line)
		}
	}
}

// run runs a command outside the shell.
func (u shellUser) run(db, stdin string, args ...string) {
	u.t.Helper()
	var out sharedOutput
	args = append([]string{"-d", filepath.Join(u.home, db)}, args...)
	streams := terminal.Streams{
		In: strings.NewReader(stdin), Out: &out, Err: &out,
		LookupEnv: variables(map[string]string{"HOME": u.home, "KVSH_AUTHOR": "jo"}),
	}
	if code := cmd.Run(u.t.Context(), args, streams); code != 0 {
		u.t.Fatalf("kvsh %q = %d, %s", args, code, out.String())
	}
}

// history returns the content of all history files of the shell.
func (u shellUser) history() (all string) {
	u.t.Helper()
	state := os.DirFS(filepath.Join(u.home, ".local", "state"))
	err := fs.WalkDir(state, ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasSuffix(path, ".erased") {
			return err
		}
		content, err := fs.ReadFile(state, path)
		all += string(content)
		return err
	})
	if err != nil {
		u.t.Fatal(err)
	}
	return all
}

func (u shellUser) historyHas(text string) bool { return strings.Contains(u.history(), text) }

func TestSecretKeepsCommandsOfOtherDatabases(t *testing.T) {
	u := shellUser{t, t.TempDir()}
	u.typeIn("shop.kv", "set active true", "set DEBUG true", "list -w host=localhost", "list --limit 8080",
		"set HOST localhost:5433", "get postgres_user")
	before := u.history()

	const settings = "DEBUG=true\nHOST=localhost\nPORT=8080\npostgres_user=postgres\n"
	u.run("app.kv", settings, "import", "--format", "env")
	u.run("app.kv", settings, "import", "--format", "env", "--secret")
	if got := u.history(); got != before {
		t.Errorf("the history files have %q, want %q", got, before)
	}
}

func TestSecretErasesCommandsWithItsText(t *testing.T) {
	u := shellUser{t, t.TempDir()}
	u.typeIn("t.kv", "set theme dark", "set token ghp_abc123", "grep ghp_abc123")
	u.run("t.kv", "ghp_abc123", "set", "--secret", "token")
	if u.historyHas("ghp_abc123") || !u.historyHas("set theme dark") {
		t.Errorf("the history files have %q, want only the commands without the token", u.history())
	}
}

func TestSecretKeepsOwnCommandsWithACommonWord(t *testing.T) {
	u := shellUser{t, t.TempDir()}
	u.typeIn("t.kv", "set DEBUG true", "set verbose true", "list --limit 8080")
	u.run("t.kv", "8080", "set", "-i", "PORT")
	u.run("t.kv", "DEBUG=true\nPORT=8080\n", "import", "--format", "env", "--secret")
	if u.historyHas("set DEBUG true") || !u.historyHas("set verbose true") || !u.historyHas("list --limit 8080") {
		t.Errorf("the history files have %q, want all commands but the first", u.history())
	}
}

func TestSecretErasesCommandsTypedThroughALink(t *testing.T) {
	u := shellUser{t, t.TempDir()}
	u.run("t.kv", "", "set", "theme", "dark")
	if err := os.Symlink("t.kv", filepath.Join(u.home, "link.kv")); err != nil {
		t.Fatal(err)
	}
	u.typeIn("link.kv", "set token ghp_abc123")
	u.run("t.kv", "ghp_abc123", "set", "--secret", "token")
	if u.historyHas("ghp_abc123") {
		t.Errorf("the history files have %q, want no token", u.history())
	}
}

// The shell's history knows a database by its path. Under another path, an erasure removes the
// commands that have both the key and the value.
func TestErasesCommandsFromBeforeAMove(t *testing.T) {
	for _, args := range [][]string{{"forget", "-y", "token"}, {"set", "--secret", "token", "ghp_abc123"}} {
		t.Run(args[0], func(t *testing.T) {
			u := shellUser{t, t.TempDir()}
			u.typeIn("t.kv", "set token ghp_abc123", "exists token")
			u.typeIn("other.kv", "set token unrelated")
			if err := os.Rename(filepath.Join(u.home, "t.kv"), filepath.Join(u.home, "moved.kv")); err != nil {
				t.Fatal(err)
			}

			u.run("moved.kv", "", args...)
			if u.historyHas("ghp_abc123") || !u.historyHas("exists token") || !u.historyHas("set token unrelated") {
				t.Errorf("the history files have %q, want only the commands without the token", u.history())
			}
		})
	}
}

func TestForgetNamesMissingKeyBeforeItAsks(t *testing.T) {
	t.Chdir(t.TempDir())
	succeed(t, "t.kv", "mset", "API_KEY", "a", "DB_PASSWORD", "b")

	s, _, errs := testSession(t)
	s.Settings.DB = "t.kv"
	shown := ""
	s.AskUser = func(question string) (string, error) {
		shown = errs.String() + question
		return "n", nil
	}
	err := runLine(t.Context(), s, []string{"forget", "API_KEY", "DB_PASSWD"})
	if !strings.Contains(shown, "DB_PASSWD") {
		t.Errorf("forget = %v after showing %q, want DB_PASSWD named", err, shown)
	}
}
