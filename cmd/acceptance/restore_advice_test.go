package acceptance

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/scripts/testenv"
)

// A backupFolder is a working directory with an empty backups/ and an identity of its own.
type backupFolder struct {
	t        *testing.T
	identity string
}

func enterBackupFolder(t *testing.T) backupFolder {
	dir := testenv.MemoryDir(t)
	t.Chdir(dir)
	if err := os.Mkdir("backups", 0o700); err != nil {
		t.Fatal(err)
	}
	return backupFolder{t, dir + "/identity"}
}

// try runs kvsh with the given streams, to which it adds the outputs and the environment.
func (f backupFolder) try(streams terminal.Streams, args ...string) (code int, out, errs string) {
	var o, e sharedOutput
	streams.In, streams.Out, streams.Err = strings.NewReader(""), &o, &e
	streams.LookupEnv = variables(map[string]string{"KVSH_IDENTITY": f.identity})
	code = cmd.Run(f.t.Context(), args, streams)
	return code, o.String(), e.String()
}

// run runs kvsh, which must succeed.
func (f backupFolder) run(args ...string) (out, errs string) {
	f.t.Helper()
	code, out, errs := f.try(terminal.Streams{}, args...)
	if code != 0 {
		f.t.Fatalf("kvsh %q: exit status %d: %s", args, code, errs)
	}
	return out, errs
}

// contents returns the keys and values of the default column family and of the family users.
func (f backupFolder) contents(db string) (families [2]string) {
	f.t.Helper()
	families[0], _ = f.run("-d", db, "list", "-m", "kvsh")
	families[1], _ = f.run("-d", db, "list", "-m", "kvsh", "--cf", "users")
	return families
}

// advice returns the commands that a refused line prints, and the whole message.
func (f backupFolder) advice(db, line string) (commands []string, errs string) {
	_, _, errs = f.try(terminal.Streams{}, append([]string{db}, strings.Fields(line)...)...)
	return regexp.MustCompile(`(?m)^ +kvsh .*`).FindAllString(errs, -1), errs
}

// Each command that restore prints for an existing database leaves exactly the backup's keys and values.
func TestRestoreAdviceWorksAsPrinted(t *testing.T) {
	const (
		db       = "my app.kv"
		save     = "snapshot save backups"
		addUser  = "set --cf users ada active; "
		dropUser = "del --cf users ada"
	)
	full := []string{"--replace", "--to 'my app-restored-2.kv'"}
	for _, c := range []struct {
		name, save, later, line string
		want                    []string
	}{
		{"bare", save, "", "restore", full},
		{"file", "snapshot save --history s.kvs", "", "restore -- s.kvs", full},
		{"encrypted", save + " --encrypt-to self", "", "restore backups", full},
		{"past", "", "snapshot save --history backups", "restore backups --at 1", full},
		{"family in the database", save, addUser, "restore", full},
		{"family in the backup", addUser + save + " --encrypt-to self", dropUser, "restore", full},
		{"family in the past", addUser, dropUser + "; snapshot save --history s.kvs", "restore s.kvs --at 2", full},
		{"empty backup", "del color gone; " + save, "", "restore backups", full},
		{"replica", save, "config replica on", "restore backups", full},
		{"one family", addUser + save, "mset --cf users ada gone alan new", "restore --cf users", []string{"--all --delete"}},
	} {
		for i, flags := range c.want {
			t.Run(c.name, func(t *testing.T) {
				f := enterBackupFolder(t)
				f.run("my app-restored.kv", "set", "taken", "1")
				f.run(db, "-c", `mset color teal gone "two\nlines"; `+c.save)
				want := f.contents(db)
				f.run(db, "-y", "-c", "mset color spoilt gone 1 newer 1; del gone; "+c.later)
				before := f.contents(db)
				if !strings.Contains(before[0], "spoilt") {
					t.Fatalf("contents = %q, want the values too", before)
				}
				if strings.Contains(c.line, "--cf") {
					want[0] = before[0]
				}
				commands, errs := f.advice(db, c.line)
				if len(commands) != len(c.want) || !strings.Contains(commands[i], flags) || !strings.Contains(errs, "--key") {
					t.Fatalf("%s says %s\nwant --key, and commands with %q", c.line, errs, c.want)
				}
				sh := exec.Command("sh", "-c", commands[i])
				sh.Env = append(os.Environ(), "KVSH_IDENTITY="+f.identity)
				if out, err := sh.CombinedOutput(); err != nil {
					t.Fatalf("%s: %v: %s", commands[i], err, out)
				}
				restored := db
				if name, ok := strings.CutPrefix(flags, "--to "); ok {
					restored = strings.Trim(name, "'")
				}
				if got := f.contents(restored); got != want {
					t.Errorf("%s leaves %q, want %q", commands[i], got, want)
				}
				if flags == "--all --delete" {
					f.run(db, "undo", "-y")
					if got := f.contents(db); got != before {
						t.Errorf("undo leaves %q, want %q", got, before)
					}
				}
			})
		}
	}
}

func TestRestoreAdviceAddsNothingUnasked(t *testing.T) {
	f := enterBackupFolder(t)
	f.run("a.kv", "-c", "set color teal; snapshot save s.kvs")
	for _, flags := range []string{"--key color", "--prefix c", "--all", "--replace", "--history"} {
		commands, errs := f.advice("a.kv", "restore "+flags)
		if len(commands) != 1 || !strings.HasSuffix(commands[0], flags+" s.kvs") {
			t.Errorf("restore %s says %s\nwant only the same line with the backup", flags, errs)
		}
	}
	for _, from := range []string{"-", "a.kv"} {
		if commands, _ := f.advice("a.kv", "restore "+from); commands != nil {
			t.Errorf("restore %s suggests %q, which cannot work", from, commands)
		}
	}

	// The advice does not look at the backup, so an unusable one is refused by the next command.
	if code, _, errs := f.try(terminal.Streams{}, "a.kv", "restore", "backups", "--replace"); code == 0 {
		t.Errorf("restore of an empty directory succeeds: %s", errs)
	}
}

func TestRestoreAdviceAsksForNoPassword(t *testing.T) {
	f := enterBackupFolder(t)
	f.run("a.kv", "-c", "set color teal; snapshot save backups --encrypt-to self")
	restore := exec.Command("kvsh", "a.kv", "restore", "backups")
	restore.Env = append(os.Environ(), "KVSH_IDENTITY=", "KVSH_IDENTITY_COMMAND=touch asked")
	errs, _ := restore.CombinedOutput()
	if _, err := os.Stat("asked"); err == nil || !strings.Contains(string(errs), "backups --replace") {
		t.Errorf("restore says %q; ran the identity command: %t", errs, err == nil)
	}
}
