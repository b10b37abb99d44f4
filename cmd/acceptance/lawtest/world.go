package lawtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/format/secret"
	"kvsh/scripts/testenv"
)

// A world is the sandbox of a session: a directory with two databases, their snapshots and
// replicas, and the input files of the steps. It runs kvsh in this process, and keeps a transcript
// of the commands for the report of a failure. It reads a database back with kvsh export, as a user
// would.
type world struct {
	t       *testing.T
	program Program
	dir     string
	home    string // $HOME, with the identity file that decrypts secrets; clones share it
	server  string // the start of the URLs of the databases, or "" if they are in dir

	plain      map[string]string // the plain text of each ciphertext that was read
	transcript *[]string         // clones share it
}

// A result is what a command has returned and printed.
type result struct {
	status    int
	out, errs string
}

// An invocation is a run of kvsh. Only args is required.
type invocation struct {
	args       []string
	author     string
	stdin      string
	onTerminal bool
}

// path returns the path or URL of database 0, 1 or 2. Only CheckInit uses the third.
func (w *world) path(db int) string {
	name := "abc"[db : db+1]
	if w.server != "" {
		return w.server + name
	}
	return filepath.Join(w.dir, name+".kv")
}

// invoke runs kvsh and leaves no trace in the transcript. It is safe for concurrent use.
func (w *world) invoke(in invocation) result {
	environment := map[string]string{"HOME": w.home, "KVSH_AUTHOR": in.author}
	var out, errs bytes.Buffer
	status := w.program(w.t.Context(), in.args, terminal.Streams{
		In: strings.NewReader(in.stdin), Out: &out, Err: &errs, OutTerminal: in.onTerminal, Width: func() int { return 200 },
		LookupEnv: func(name string) (string, bool) {
			value, ok := environment[name]
			return value, ok
		},
	})
	return result{status, out.String(), errs.String()}
}

// record is invoke, and adds the command and its output to the transcript.
func (w *world) record(in invocation) result {
	r := w.invoke(in)
	text := fmt.Sprintf("%s$ kvsh %s  # exit status %d", in.author, shellLine(in.args), r.status)
	for line := range strings.Lines(r.out + "\n" + r.errs) {
		if line != "\n" {
			text += fmt.Sprintf("\n    %.200s", strings.TrimSuffix(line, "\n"))
		}
	}
	*w.transcript = append(*w.transcript, strings.ReplaceAll(text, w.dir+"/", ""))
	return r
}

func (w *world) run(args ...string) result { return w.record(invocation{args: args}) }

func shellLine(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = quote.ForSh(word)
	}
	return strings.Join(quoted, " ")
}

func familyFlag(family string) []string {
	if family == "" {
		return nil
	}
	return words("--cf", family)
}

// execute runs the commands of a step in the form f, and returns the result of the last run of
// kvsh. flags are global flags, which precede the command. execute sets the arguments and the
// author of in.
func (w *world) execute(s *step, f form, in invocation, flags ...string) (r result) {
	fill := strings.NewReplacer("{dir}", w.dir, "{self}", w.path(s.db), "{peer}", w.path(1-s.db))
	start := slices.Concat(words(w.path(s.db)), flags, familyFlag(s.family))

	// Spell the commands in three ways: as arguments, as the -c flags of a script, and as lines of
	// sh for try and lock.
	var commands [][]string
	var script, program []string
	for _, command := range s.commands {
		command = slices.Clone(command)
		for i := range command {
			command[i] = fill.Replace(command[i])
		}
		commands = append(commands, command)
		script = append(script, "-c", quote.Command(command, true))
		program = append(program, shellLine(slices.Concat(words("kvsh", w.path(s.db)), familyFlag(s.family), command)))
	}

	in.author = s.author
	run := func(args ...[]string) result {
		in.args = slices.Concat(args...)
		return w.record(in)
	}
	child := words("--", "env", "HOME="+w.home, "KVSH_AUTHOR="+s.author, "sh", "-c", strings.Join(program, " && "))

	switch f {
	case asJSON:
		return run(start, words("--json"), commands[0])
	case inScript:
		return run(start, script)
	case atomically:
		return run(start, words("--atomic"), script)
	case afterBegin:
		// A dry run does not allow begin, so it uses --atomic. A script has the exit status of its
		// last command, so a command without effect stands in for commit.
		if slices.Contains(flags, "--dry-run") {
			return run(start, words("--atomic"), script, words("-c", ".set timer off"))
		}
		return run(start, words("-c", "begin"), script, words("-c", "commit"))
	case underTry:
		return run(words(w.path(s.db)), flags, words("try", "-y"), child)
	case underLock:
		return run(words(w.path(s.db)), flags, words("lock", "name"), child)
	}

	// Run each command alone, up to the first that fails.
	for _, command := range commands {
		if r = run(start, command); r.status != 0 {
			break
		}
	}
	return r
}

// clone returns a copy of the world to try things on. The caller must remove it.
func (w *world) clone() *world {
	other := *w
	other.dir = testenv.MemoryDir(w.t)
	if err := os.CopyFS(other.dir, os.DirFS(w.dir)); err != nil {
		w.t.Fatal(err)
	}
	return &other
}

// remove deletes the world's directory. The cleanup of the test removes whatever is left.
func (w *world) remove() { _ = os.RemoveAll(w.dir) }

// files returns the contents of the files below some paths, except for locks and the input of the steps.
func (w *world) files(paths ...string) map[string]string {
	all := map[string]string{}
	for _, path := range paths {
		err := filepath.WalkDir(path, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() || strings.HasPrefix(e.Name(), "input") || strings.Contains(path, "/locks/") {
				return err
			}
			content, err := os.ReadFile(path)
			all[path] = string(content)
			return err
		})
		if err != nil {
			w.t.Fatal(err)
		}
	}
	return all
}

// A name identifies a key in a database.
type name struct{ family, key string }

type entry struct {
	value   string
	expires int64 // in Unix milliseconds, or 0
}

func (e entry) isSecret() bool { return secret.Is([]byte(e.value)) }

// data is the content of a database, in all column families.
type data map[name]entry

// A state is a database at one revision.
type state struct {
	rev  int
	data data
}

// read returns the state of a database or snapshot, as export prints it. Its data is nil if export fails.
func (w *world) read(path string, flags ...string) (s state) {
	r := w.invoke(invocation{args: slices.Concat(words(path, "export", "--all"), flags)})
	if r.status != 0 {
		return state{}
	}
	s.data = data{}
	for line := range strings.Lines(r.out) {
		var record struct {
			Kvsh, CF, Key, Value string
			Binary               []byte `json:"value_b64"`
			Rev                  int
			Expires              time.Time
		}
		if err := json.Unmarshal([]byte(line), &record); err != nil {
			w.t.Fatalf("export printed %q: %v", line, err)
		}
		if record.Kvsh != "" { // the header or the trailer
			s.rev = max(s.rev, record.Rev)
			continue
		}
		e := entry{value: record.Value + string(record.Binary)}
		if !record.Expires.IsZero() {
			e.expires = record.Expires.UnixMilli()
		}
		s.data[name{record.CF, record.Key}] = e
		if _, ok := w.plain[e.value]; e.isSecret() && !ok {
			w.plain[e.value] = w.invoke(invocation{args: slices.Concat(words(path, "get"), familyFlag(record.CF), flags, words("--", record.Key))}).out
		}
	}
	return s
}

// meaning returns d in a form that can be compared between runs. It replaces each ciphertext with
// its plain text, and each expiry with the hours that remain, rounded to a multiple of two.
func (w *world) meaning(d data) data {
	meant := data{}
	for name, e := range d {
		if e.isSecret() {
			e.value = "secret " + w.plain[e.value]
		}
		if e.expires != 0 {
			e.expires = int64(time.Until(time.UnixMilli(e.expires)).Round(2 * time.Hour).Hours())
		}
		meant[name] = e
	}
	return meant
}

// only returns the entries whose names are selected.
func (d data) only(selected func(name) bool) data {
	d = maps.Clone(d)
	maps.DeleteFunc(d, func(n name, _ entry) bool { return !selected(n) })
	return d
}

// changedNames returns the names whose entries differ, in order.
func changedNames(a, b data) (names []name) {
	for n, e := range a {
		if other, ok := b[n]; !ok || other != e {
			names = append(names, n)
		}
	}
	for n := range b {
		if _, ok := a[n]; !ok {
			names = append(names, n)
		}
	}
	slices.SortFunc(names, func(a, b name) int { return strings.Compare(a.family+"\x00"+a.key, b.family+"\x00"+b.key) })
	return names
}

// difference describes the first difference, or returns "" if there is none.
func difference(want, got data) string {
	names := changedNames(want, got)
	if len(names) == 0 {
		return ""
	}
	show := func(d data) string {
		e, ok := d[names[0]]
		if !ok {
			return "nothing"
		}
		return fmt.Sprintf("%.40q (expires %d)", e.value, e.expires)
	}
	return fmt.Sprintf("%q has %s, want %s", names[0], show(got), show(want))
}
