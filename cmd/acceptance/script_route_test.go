package acceptance

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

type routedKey struct{ db, family, key string }

// A routeModel writes a random script, and knows which keys each database has afterwards.
type routeModel struct {
	r         *rand.Rand
	databases []string // the first is the script's own
	lines     []string
	keys      map[routedKey]bool

	txDB     string // empty if no transaction is open
	beforeTx map[routedKey]bool
}

var routedFamilies = []string{"", "x", "y"}

// maybe returns one of the choices, or more often "".
func (m *routeModel) maybe(choices ...string) string {
	if m.r.IntN(3) > 0 {
		return ""
	}
	return choices[m.r.IntN(len(choices))]
}

func (m *routeModel) add(words ...string) { m.lines = append(m.lines, strings.Join(words, " ")) }

// quotedFlag spells a flag, or returns "" if it has no value.
func quotedFlag(name, value string) string {
	if value == "" {
		return ""
	}
	return fmt.Sprintf("--%s '%s'", name, value)
}

func (m *routeModel) beginOrEnd() {
	switch {
	case m.txDB == "":
		db := m.maybe(m.databases...)
		m.add("begin", quotedFlag("db", db), m.maybe("-y"))
		m.txDB, m.beforeTx = cmp.Or(db, m.databases[0]), maps.Clone(m.keys)
	case m.r.IntN(3) == 0:
		m.add("rollback")
		m.txDB, m.keys = "", m.beforeTx
	default:
		m.add("commit")
		m.txDB = ""
	}
}

func (m *routeModel) command(t *testing.T, dir string) {
	db, family := m.maybe(m.databases...), m.maybe(routedFamilies...)
	blocker, yes := m.maybe("--dry-run", "--dry-run", "--readonly", "--no-such-flag"), m.maybe("-y")
	add := func(name, operands string) {
		m.add(name, quotedFlag("db", db), quotedFlag("cf", family), yes, blocker, operands)
	}
	k := routedKey{cmp.Or(db, m.txDB, m.databases[0]), family, fmt.Sprint("k", len(m.lines))}
	leavesTx := m.txDB != "" && k.db != m.txDB
	writes := blocker == "" && !leavesTx
	switch m.r.IntN(6) {
	case 0:
		add("count", "")
		return
	case 1:
		if m.txDB != "" { // A del that finds nothing would end the script.
			return
		}
		add("del", "--all")
		if writes && yes != "" {
			maps.DeleteFunc(m.keys, func(o routedKey, _ bool) bool { return o.db == k.db && o.family == k.family })
		}
		return
	case 2:
		file := filepath.Join(dir, k.key+".csv")
		if err := os.WriteFile(file, []byte("key,value\n"+k.key+",v\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		add("import", "'"+file+"'")
	case 3:
		add("incr", k.key)
	default:
		add("set", k.key+" v")
	}
	if writes {
		m.keys[k] = true
	}
}

// listAll ends the script with a list of every family, and returns what that must print.
func (m *routeModel) listAll() (want string) {
	if m.txDB != "" {
		m.beginOrEnd()
	}
	for _, db := range m.databases {
		for _, family := range routedFamilies {
			heading := "#" + filepath.Base(db) + "/" + family
			m.add("get -d mem: --newline", quotedFlag("default", heading), "missing")
			m.add("list", quotedFlag("db", db), quotedFlag("cf", family))
			lines := []string{heading}
			for k := range m.keys {
				if k.db == db && k.family == family {
					lines = append(lines, k.key)
				}
			}
			slices.Sort(lines)
			want += strings.Join(lines, "\n") + "\n"
		}
	}
	return want
}

// Each write lands in the database and the family that its line names, and no flag outlives its
// line. A line without --db belongs to the open transaction, wherever that began.
func TestWritesLandWhereTheirLinesSay(t *testing.T) {
	search.Rounds(t, 40, func(t *testing.T, r *rand.Rand) {
		dir := testenv.MemoryDir(t)
		dbs := []string{"mem:", filepath.Join(dir, "a.kv"), filepath.Join(dir, "b.kv")}
		r.Shuffle(len(dbs), func(i, j int) { dbs[i], dbs[j] = dbs[j], dbs[i] })
		m := routeModel{r: r, databases: dbs, keys: map[routedKey]bool{}}
		for range 60 {
			if r.IntN(8) == 0 {
				m.beginOrEnd()
			} else {
				m.command(t, dir)
			}
		}
		want := m.listAll()
		script := strings.Join(m.lines, "\n") + "\n"
		_, got, errs := invoke(t, script, "-d", dbs[0], "--keep-going")
		if !strings.HasSuffix(got, want) {
			t.Errorf("in %s:\n%s\nstdout:\n%s\nwant it to end with:\n%s\nstderr:\n%s", dbs[0], script, got, want, errs)
		}
	})
}

func TestPromptNamesTheDatabaseOfTheTransaction(t *testing.T) {
	term := shellIn(t, t.TempDir(), "t.kv")
	term.Finish("begin -d other.kv\r")
	term.WaitLine("other.kv(tx:0)> |")
	term.Finish("rollback\r")
	term.WaitLine("t.kv> |")
}

// A cancelingOutput stands for a signal that arrives while a command prints.
type cancelingOutput struct{ cancel func() }

func (o cancelingOutput) Write(p []byte) (int, error) {
	o.cancel()
	return len(p), nil
}

func TestInterruptedCommandTellsOfItsCommit(t *testing.T) {
	db, _ := numberedDB(t, dbconn.BulkWrites+1) // The diff of so many keys is computed while it is printed.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var errs strings.Builder
	streams := terminal.Streams{In: strings.NewReader("key,value\nk,v\n"), Out: cancelingOutput{cancel}, Err: &errs, LookupEnv: noVariables}
	code := cmd.Run(ctx, []string{db, "import", "-qy", "--delete", "--diff", "-"}, streams)
	if code != 130 || !strings.Contains(errs.String(), "already committed") {
		t.Errorf("import = %d, %q, want 130 and a word of the commit", code, &errs)
	}
}

func TestInterruptedWorkMayBeRepeated(t *testing.T) {
	db := filepath.Join(testenv.MemoryDir(t), "a.kv")
	invoke(t, "", db, "mset", "job:1", "true", "job:2", "echo; exec sleep 600")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var errs sharedOutput
	streams := terminal.Streams{In: strings.NewReader(""), Out: cancelingOutput{cancel}, Err: &errs, LookupEnv: os.LookupEnv}
	cmd.Run(ctx, []string{db, "work", "-y", "job:*", "--", "sh"}, streams)
	if got := errs.String(); !strings.Contains(got, "1 of 2 done") || strings.Contains(got, "repeat") {
		t.Errorf("work says %q, want one job done and no warning against another run", got)
	}
}

type outputOnFullDisk struct{}

func (outputOnFullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func TestFailedOutputTellsOfTheCommit(t *testing.T) {
	t.Chdir(testenv.MemoryDir(t))
	if err := os.WriteFile("t.csv", []byte("key,value\nk,3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for line, commits := range map[string]bool{
		"import --json t.csv":           true,
		"import --diff t.csv":           true,
		"import --json --dry-run t.csv": false,
		"incr --json k":                 true,
		"del --json -y --all":           true,
		"undo --json --rev=1 --dry-run": false,
		"list --json":                   false,
	} {
		for _, args := range [][]string{strings.Fields(line), {"-c", line}} {
			db := filepath.Join(testenv.MemoryDir(t), "a.kv")
			invoke(t, "", db, "set", "k", "1")
			var errs strings.Builder
			streams := terminal.Streams{In: strings.NewReader(""), Out: outputOnFullDisk{}, Err: &errs, LookupEnv: noVariables}
			code := cmd.Run(t.Context(), append([]string{db}, args...), streams)
			if code != 3 || strings.Contains(errs.String(), "do not repeat it") != commits {
				t.Errorf("%q = %d, %q; want 3, and a word of the commit: %t", args, code, &errs, commits)
			}
		}
	}
}
