package acceptance

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"kvsh/repl/screentest"
)

// A laptop runs shell commands in a home directory of its own. The disk for backups is ../disk.
type laptop struct {
	*testing.T
	home string
}

func newLaptop(t *testing.T, world, name string) laptop {
	home := filepath.Join(world, name)
	if err := os.Mkdir(home, 0o700); err != nil {
		t.Fatal(err)
	}
	return laptop{t, home}
}

func (l laptop) command(line string) *exec.Cmd {
	p := exec.Command("sh", "-ec", line)
	p.Dir = l.home
	p.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + l.home, "TERM=xterm-256color"}
	return p
}

// expect runs a line, and checks its exit status and that its output contains want. It returns the output.
func (l laptop) expect(line string, status int, want string) string {
	l.Helper()
	p := l.command(line)
	out, _ := p.CombinedOutput()
	if p.ProcessState.ExitCode() != status || !strings.Contains(string(out), want) {
		l.Fatalf("%s ended with %v, want status %d and %q:\n%s", line, p.ProcessState, status, want, out)
	}
	return string(out)
}

// follow runs the commands that kvsh has printed in output, unchanged, at a terminal, and confirms them.
func (l laptop) follow(output string) {
	l.Helper()
	printed := regexp.MustCompile(`(?m)^ {6}(kvsh .*)$`).FindAllStringSubmatch(output, -1)
	if printed == nil {
		l.Fatalf("no command was printed:\n%s", output)
	}
	for _, match := range printed {
		p := l.command(match[1])
		term := screentest.Start(l.T, 120, 24, p)
		term.WaitText("[y/N]")
		term.TypeNow("y\r")
		if err := p.Wait(); err != nil {
			l.Fatalf("%s ended with %v:\n%s", match[1], err, term.Screen())
		}
	}
}

// No token is lost or left in plain text from the first import to the replacement of a leaked key on a second laptop.
func TestLifeOfALaptop(t *testing.T) {
	const (
		nightly     = "kvsh app.kv snapshot save ../disk --keep 2 --encrypt-to self"
		printTokens = `kvsh app.kv exec '*' -- sh -c 'echo "$CARGO_REGISTRY_TOKEN,$DB_PASSWORD,$GH_TOKEN,$OLD_TOKEN."'`
		tokens      = "cio-1,pass word,ghp-2,old-plain-token."
	)
	world := t.TempDir()
	first := newLaptop(t, world, "first")
	first.expect("mkdir ../disk; kvsh app.kv set OLD_TOKEN old-plain-token", 0, "")
	first.expect(`printf 'CARGO_REGISTRY_TOKEN=cio-1\nDB_PASSWORD="pass word"\n' >.env; kvsh app.kv import --secret .env`, 0, "back it up")
	first.expect("kvsh app.kv import --secret .env; rm .env; cp .config/kvsh/identity ../safe.txt", 0, "0 changed, 2 same")
	first.expect("echo ghp-2 | kvsh app.kv set --secret --ttl 30d GH_TOKEN -", 0, "")
	first.expect("kvsh app.kv get OLD_TOKEN | kvsh app.kv set --secret OLD_TOKEN", 0, "removed the plain text")
	first.expect("grep -r old-plain-token .", 1, "")
	first.expect(printTokens, 0, tokens)
	first.expect(nightly+"; kvsh snapshot verify ../disk", 0, "4 secrets, and your identity decrypts all of them")
	if err := os.RemoveAll(first.home); err != nil {
		t.Fatal(err)
	}

	second := newLaptop(t, world, "second")
	second.expect("kvsh app.kv restore ../disk", 3, ".config/kvsh/identity does not exist")
	second.expect("mkdir -p .config/kvsh; cp ../safe.txt .config/kvsh/identity; kvsh app.kv restore ../disk", 0, "4 secrets, and your identity decrypts all of them")
	second.expect(printTokens, 0, tokens)
	const expiry = `kvsh app.kv export --format jsonl GH_TOKEN | grep -o '"expires":"[^"]*"'`
	expires := second.expect(expiry, 0, "expires")

	// The key in the safe has leaked.
	second.follow(second.expect("kvsh app.kv rekey --new-key", 0, "revoke the tokens"))
	second.expect(printTokens, 0, tokens)
	second.expect(expiry, 0, expires)
	second.expect("KVSH_IDENTITY=../safe.txt kvsh app.kv check", 0, "4 secrets, 4 cannot be decrypted")
	second.expect("KVSH_IDENTITY=../safe.txt kvsh app.kv get --at 4 DB_PASSWORD", 1, "key not found")
	second.expect("kvsh before.kv restore ../disk; kvsh before.kv get DB_PASSWORD", 0, "pass word")
	second.expect(nightly+"; rm -r app.kv; KVSH_IDENTITY=../safe.txt kvsh app.kv restore ../disk", 3, "cannot decrypt")
	second.expect("kvsh app.kv restore ../disk; "+printTokens, 0, tokens)
}

// A restore tells a person who has no identity that the secrets need one.
func TestRestoreAsksForIdentity(t *testing.T) {
	world := t.TempDir()
	newLaptop(t, world, "first").expect("echo token | kvsh app.kv set --secret a; kvsh app.kv snapshot save ../app.kvs", 0, "saved")
	restore := newLaptop(t, world, "second").command("kvsh app.kv restore ../app.kvs")
	screentest.Start(t, 200, 24, restore).WaitText("has 1 secret, but you have no identity")
}
