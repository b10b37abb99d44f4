package acceptance

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/cmdline"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// pathUses has command lines for each command that takes a database or a file. {NAME} is a file in
// app, and {NAME/} a directory. The lines of an entry run in order, on app/a.kv unless they have -d.
var pathUses = [][]string{
	{"set c 3", "mset d 4 e 5", "incr n", "del a", "mv b bb", "cp c cc", "ttl c none", "undo", "redo", "compact"},
	{"get b", "exists b", "list -v", "count", "tree", "grep 4", "stats", "hash", "diff 1", "sum --prefix n value"},
	{"show b", "history n", "log", "info", "conflicts", "config history.keep 30d", "check"},
	{"-d {new.kv/} set x 1", "-d {new.kv/} set y 2", "-d {old.kvs} get a", "-d {in.json} count", "-f {script}"},
	{"init", "-d {new.kv/} init", "-d {new.kv/} init", "-d {new.kv/} count"},
	{"import {in.json}", "export -o {out.json}", "-d {new.kv/} import {out.json}", "diff {peer.kv/}"},
	{"snapshot save {new.kvs}", "snapshot verify {new.kvs}", "restore {new.kvs} --to {new.kv/}"},
	{"snapshot save {backups/} --keep 1", "set c 3", "snapshot save {backups/} --keep 1", "restore {backups/} --to {new.kv/}"},
	{"restore -y {old.kvs} --key n", "restore -y {old.kvs} --replace"},
	{"repair --from {old.kvs} --to {new.kv/}"},
	{"forget -y a"},
	{"send {new.kv/}", "set c 3", "send {new.kv/}"},
	{"sync --once {peer.kv/}"},
	{"try -y -- kvsh set c 3"},
	{"lock l -- kvsh incr n", "memo --key m -- kvsh get n", "edit a -- kvsh get n", "exec n -- kvsh get b"},
	{"work -y job:* -- kvsh set result done"},
	{"serve -- kvsh set c 3"},
}

// notInPathUses are the commands that use no path of their own, need a key, or never end.
var notInPathUses = strings.Fields("begin commit rollback shell help man completion version rekey watch receive")

// printsTimes are the commands whose output differs from run to run.
var printsTimes = strings.Fields("show history log info check snapshot repair compact")

// A command gives the same result under every spelling of its paths.
func TestLawEverySpellingOfAPath(t *testing.T) {
	for _, spec := range cmdline.Registered() {
		isUse := func(line string) bool { return strings.Fields(line)[0] == spec.Name }
		if !slices.ContainsFunc(slices.Concat(pathUses...), isUse) && !slices.Contains(notInPathUses, spec.Name) {
			t.Errorf("%s is missing from pathUses", spec.Name)
		}
	}

	search.Rounds(t, 8, func(t *testing.T, r *rand.Rand) {
		for _, lines := range pathUses {
			hasDecoy := r.IntN(2) == 0
			top := linkedTree(t, hasDecoy)
			t.Chdir(top + "/app")
			want, transcript := playPaths(t, top, lines, func(name string) string { return strings.TrimSuffix(name, "/") })
			if regexp.MustCompile(`status [^01]`).MatchString(want) {
				t.Fatalf("the plain spelling fails:\n%s", transcript)
			}

			top = linkedTree(t, hasDecoy)
			workDir := top + []string{"", "/app", "/bin", "/far/link"}[r.IntN(4)]
			t.Chdir(workDir)
			spellings := map[string]string{} // A job keeps to one spelling, which names its backups.
			got, transcript := playPaths(t, top, lines, func(name string) string {
				if spellings[name] == "" {
					spellings[name] = randomSpelling(t, r, top, workDir, name)
				}
				return spellings[name]
			})
			if got != want {
				t.Fatalf("in %s:\n%s\ngot:\n%s\nwant:\n%s", workDir, transcript, got, want)
			}
		}
	})
}

// linkedTree returns a directory with the data in app, and with links that lead there. A decoy is
// another a.kv, in the place where bin/.. leads as text.
func linkedTree(t *testing.T, hasDecoy bool) (top string) {
	top, err := filepath.EvalSymlinks(testenv.MemoryDir(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(top)
	err = errors.Join(
		os.MkdirAll("app/bin", 0o700), os.Mkdir("app/backups", 0o700), os.Mkdir("far", 0o700),
		os.Symlink("app/bin", "bin"), os.Symlink(top+"/app", "far/link"), os.Symlink("../far", "app/far"),
		os.WriteFile("app/in.json", []byte(`{"i":"1"}`), 0o600),
		os.WriteFile("app/script", []byte("begin; set s 1; commit"), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}

	succeed(t, "app/a.kv", "-c", "mset a 1 n 40 job:1 x; snapshot save app/old.kvs; mset b 2 n 41")
	succeed(t, "app/peer.kv", "set", "p", "1")
	if hasDecoy {
		succeed(t, "a.kv", "set", "decoy", "1")
	}
	return top
}

// succeed runs kvsh in this process, and returns its output. Any status but 0 ends the test.
func succeed(t *testing.T, args ...string) string {
	t.Helper()
	code, out, errs := invoke(t, "", args...)
	if code != 0 {
		t.Fatalf("kvsh %q = %d, %s", args, code, errs)
	}
	return out
}

// randomSpelling returns a path that wanders through a linkedTree, and ends at a name in app.
func randomSpelling(t *testing.T, r *rand.Rand, top, workDir, name string) string {
	path := "."
	for range r.IntN(10) {
		next := path + "/" + []string{"bin", "bin", "far", "link", "app", "..", ".", ""}[r.IntN(8)]
		if reached, err := filepath.EvalSymlinks(workDir + "/" + next); err == nil && strings.HasPrefix(reached, top) {
			path = next
		}
	}

	reached, err := filepath.EvalSymlinks(workDir + "/" + path)
	rest, relErr := filepath.Rel(reached, top+"/app")
	if err := errors.Join(err, relErr); err != nil {
		t.Fatal(err)
	}
	if r.IntN(2) == 0 {
		name = strings.TrimSuffix(name, "/")
	}
	if r.IntN(3) == 0 {
		path = workDir + "/" + path
	}
	return path + "/" + rest + "/" + name
}

// playPaths runs the lines. Their outcome consists of the statuses, the output, and the files and
// keys that are left.
func playPaths(t *testing.T, top string, lines []string, spell func(name string) string) (outcome, transcript string) {
	for _, line := range lines {
		args := strings.Fields(line)
		command := args[0]
		if command != "-d" {
			args = append([]string{"-d", "{a.kv/}"}, args...)
		}
		for i, word := range args {
			if strings.HasPrefix(word, "{") {
				args[i] = spell(strings.Trim(word, "{}"))
			}
		}

		code, out, errs := invoke(t, "", args...)
		transcript += fmt.Sprintf("kvsh %s # %d\n%s", strings.Join(args, " "), code, errs)
		outcome += fmt.Sprintf("%s: status %d\n", line, code)
		if !slices.Contains(printsTimes, command) {
			outcome += out
		}
	}

	for _, dir := range []string{"/", "/app/", "/app/bin/", "/far/"} {
		entries, err := os.ReadDir(top + dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			name, _, _ := strings.Cut(e.Name(), "-old-") // A time follows.
			outcome += dir + name + "\n"
			if strings.HasSuffix(e.Name(), ".kv") {
				_, keys, errs := invoke(t, "", top+dir+e.Name(), "list", "-v")
				outcome += keys + errs
			}
		}
	}
	saved, _ := filepath.Glob(top + "/app/backups/*.kvs")
	return outcome + fmt.Sprintln(len(saved), "backups"), transcript
}
