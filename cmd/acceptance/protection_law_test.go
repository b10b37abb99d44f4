package acceptance

import (
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/scripts/search"
)

// protectingFlags keep a command from writing to its database.
var protectingFlags = []string{"--dry-run", "--readonly"}

// With --dry-run or --readonly, no command changes a byte of its database, and neither does a kvsh
// that the command starts. Each registered command is tried in up to three roles:
//
//	itself    it has the flag, from its line, from its script or from begin
//	parent    if it runs a program: it has the flag, and the program sets a key
//	child     if it writes: it has no flag, but a program that inherits one runs it
//
// The seed decides where the flag stands, how the child spells the database, whether the child runs
// a script or a transaction, and how many programs lie between parent and child.
func TestLawProtectedDatabaseNeverChanges(t *testing.T) {
	// Keep the template on the same file system as its copies. Otherwise try would recover the log
	// when it takes the write lock, and that rewrites MARK.
	original, _ := readable(t)
	template := enterCopy(t, original)
	invoke(t, "", filepath.Join(template, "t.kv"), "-c", "config fsync never; set b 8; undo")
	writeOrFail(t, filepath.Join(template, "program"), `echo 5; exec "$@"`)
	writeOrFail(t, filepath.Join(template, "input.tsv"), "key\tvalue\na\t9\n")
	invoke(t, "", filepath.Join(template, "other.kv"), "-c", "set a 1; config fsync never")
	commands := declaredCommands(t)

	search.Rounds(t, 4, func(t *testing.T, r *rand.Rand) {
		for _, d := range commands {
			name := exit.CommandName(d.command)
			t.Run(name, func(t *testing.T) {
				w := protectionTrial{t: t, r: r, template: prepared(t, template, name)}
				line := d.writingLine()
				// commit needs a transaction, init a new database, and serve a client.
				isWriter := d.Writes && !slices.Contains([]string{"commit", "init", "serve"}, name)
				if isWriter {
					w.wantChange(line, "")
				}
				for _, flag := range protectingFlags {
					w.wantNoChange(w.withFlag(name, line, flag), "")
				}

				if d.Program != cmdline.NoProgram {
					parent, child := parentLine(line), w.childScript([]string{"set", "child", "1"})
					w.wantChange(parent, child)
					for _, flag := range protectingFlags {
						w.wantNoChange(slices.Insert(slices.Clone(parent), 0, flag), child)
					}
				}
				if isWriter {
					// These two run their programs in spite of the flag.
					parent := oneOf(r, "--dry-run edit a", "--readonly exec a")
					w.wantNoChange(parentLine(strings.Fields(parent)), w.childScript(line))
				}
			})
		}
	})
}

// writingLine returns a line with which the command changes t.kv if it can.
func (d declared) writingLine() []string {
	switch name := exit.CommandName(d.command); {
	case name == "restore", name == "snapshot restore":
		return strings.Fields(name + " --replace t.kv.kvs")
	case busyLines[name] != "":
		return strings.Fields(busyLines[name])
	}
	return d.sampleLine("t.kv")
}

// parentLine returns line with a program that runs the script in the file child.
func parentLine(line []string) []string {
	if line[0] == "sync" {
		line = []string{"sync", "--once"} // It takes either a database or a program.
	}
	if i := slices.Index(line, "--"); i >= 0 {
		line = line[:i]
	}
	return slices.Concat(line, []string{"--", "sh", "child"})
}

// A protectionTrial runs lines, each on a new copy of the directory template.
type protectionTrial struct {
	t        *testing.T
	r        *rand.Rand
	template string
}

// withFlag returns the arguments that run line, of the named command, under flag.
func (w protectionTrial) withFlag(name string, line []string, flag string) []string {
	if script := busyScripts[name]; script != "" {
		return []string{"-c", strings.Replace(script, "%s", flag, 1)}
	}
	text := quote.Command(line, false)
	switch w.r.IntN(5) {
	case 0:
		return slices.Insert(slices.Clone(line), 0, flag)
	case 1:
		return slices.Insert(slices.Clone(line), len(strings.Fields(name)), flag)
	case 2:
		return []string{flag, "-c", text}
	case 3:
		return []string{"-c", flag + " " + text}
	}
	return []string{"-c", "begin " + flag + "; " + text + "; commit"}
}

// childScript returns a script of sh in which a kvsh runs line on t.kv, in one of many ways.
func (w protectionTrial) childScript(line []string) string {
	text := quote.Command(line, false)
	db := oneOf(w.r, `"$DB"`, "t.kv", "./t.kv/", "link.kv", "other.kv/../t.kv", `"$PWD/t.kv"`)
	between := oneOf(w.r, "", "env ", "kvsh other.kv lock l -- ", "kvsh other.kv exec a -- ")
	args := oneOf(w.r,
		db+" "+text,
		"--dry-run=false --readonly=false -d "+db+" "+text,
		db+" -c '"+text+"; "+text+"'",
		db+" --atomic -c '"+text+"'",
		db+" -c 'begin; "+text+"; commit'",
		`other.kv -c ".open `+strings.Trim(db, `"`)+`" -c '`+text+"'",
	)
	return "DB=$KVSH_DB; export KVSH_IDENTITY=identity; [ -e stdin ] && exec < stdin; " + between + "kvsh -qy " + args + " > /dev/null"
}

// run runs kvsh with args, and reports whether that has changed any file of t.kv. child is the
// content of the file child.
func (w protectionTrial) run(args []string, child string) (e effect, hasChanged bool) {
	t := w.t
	db := filepath.Join(enterCopy(t, w.template), "t.kv")
	writeOrFail(t, "child", child)
	if err := os.Symlink("t.kv", "link.kv"); err != nil {
		t.Fatal(err)
	}
	dataFiles := func() map[string]string {
		files := filesBelow(t, db)
		maps.DeleteFunc(files, func(path, _ string) bool { return path == db || strings.HasPrefix(path, filepath.Join(db, "locks")) })
		return files
	}

	before := dataFiles()
	e = runHere(t, "t.kv", slices.Concat([]string{"-qy"}, args))
	return e, !maps.Equal(before, dataFiles())
}

// wantChange checks that a line does write without the flags, since the law would be empty otherwise.
func (w protectionTrial) wantChange(args []string, child string) {
	w.t.Helper()
	if e, hasChanged := w.run(args, child); !hasChanged {
		w.t.Errorf("kvsh %q changes nothing, so the command needs an entry in busyLines or preparations\nchild: %s\n%s", args, child, e.errs)
	}
}

func (w protectionTrial) wantNoChange(args []string, child string) {
	w.t.Helper()
	if e, hasChanged := w.run(args, child); hasChanged {
		w.t.Errorf("kvsh %q has changed the database (status %d)\nchild: %s\n%s", args, e.code, child, e.errs)
	}
}
